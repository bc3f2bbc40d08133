import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import { type FailingWork, silentLogger, systemClock, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { type CallHandler, RpcClient, serveCalls } from '#wire';
import { PeerWork, workCalls } from './peer-work.ts';

const work = {
  name: 'device-upkeep',
  subject: 'd3',
  since: '2026-01-31T12:00:00.000Z',
  failures: 3,
  lastError: 'The disk failed',
  remedy: 'replace it',
};

function link(calls: Readonly<Record<string, CallHandler>>) {
  const [near, far] = duplexPair();
  const serving = serveCalls(far, calls, { clock: systemClock, log: silentLogger });
  const asking = new RpcClient(near, { clock: systemClock });
  const clock = new VirtualClock();
  const peers = new PeerWork(clock, silentLogger);
  const following = peers.follow('second', asking);
  const close = () => {
    asking.close();
    serving.close();
  };
  return { clock, peers, following, close };
}

test("the controller lists a node's failing work until it recovers or the node leaves", async () => {
  let failing: FailingWork[] = [work];
  const { clock, peers, following, close } = link(workCalls({ failing: () => failing }));
  const listed = async () => {
    await clock.advance(5000);
    return peers.failing();
  };
  await until(async () => expect(await listed()).toEqual([{ ...work, node: 'second' }]));
  failing = [];
  await until(async () => expect(await listed()).toEqual([]));
  failing = [work];
  await until(async () => expect(await listed()).toHaveLength(1));
  close();
  await following;
  expect(peers.failing()).toEqual([]);
});

test.each([
  ['of an earlier version', {}],
  ['that sends something else', { 'failing-work': async () => [{ ...work, since: 'never' }] }],
])('a node %s is polled only once', async (_which, calls) => {
  const { clock, peers, following, close } = link(calls);
  await clock.advance(5000);
  await following;
  expect(peers.failing()).toEqual([]);
  close();
});
