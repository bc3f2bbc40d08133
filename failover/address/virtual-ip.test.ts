import { expect, test } from 'vitest';
import { silentLogger as log, noObservers } from '#common';
import { HeartbeatReports } from '#membership/members/mesh/heartbeat-reports';
import { FakeMembers } from '../testing/fake-members.ts';
import { VirtualIp, virtualIpKey } from './virtual-ip.ts';

function cluster() {
  const members = new FakeMembers(['a', 'b', 'c']);
  const { clock, shared } = members;
  const [holders, unfit] = [new Set<string>(), new Set<string>()];
  const sent: string[] = [];
  const steps: [step: string, atMs: number][] = [];
  const note = (step: string) => void steps.push([step, clock.monotonicMs()]);
  const connection = { client: '10.0.0.7', clientPort: 40_000, port: 8088 };
  void shared.set(virtualIpKey, '10.0.0.200');
  const open = (name: string) => {
    const [reports, peers] = [new HeartbeatReports(), members.peersOf(name)];
    const parts = {
      peers,
      reports,
      shared,
      context: { clock, log, observers: noObservers },
      address: {
        listen: async () => ({
          disconnect: () => note('disconnect'),
          close: () => note('close'),
          connections: () => [connection],
        }),
      },
      isServing: () => !unfit.has(name),
    };
    new VirtualIp(parts, (address) => ({
      address,
      set: () => void holders.add(name),
      remove: () => {
        holders.delete(name);
        note('remove');
      },
      announce: () => {},
      send: (packets) => void sent.push(...packets.map((one) => `${name} ${one.toString('hex')}`)),
    }));
    return { name, reports };
  };
  const running = ['a', 'b', 'c'].map(open);
  const holdersAfter = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      for (const caller of running)
        for (const { name, reports } of running.filter((one) => one !== caller))
          caller.reports.read(name, reports.write(caller.name), clock.monotonicMs());
      await clock.advance(500);
      expect(holders.size).toBeLessThan(2);
    }
    return [...holders];
  };
  const kill = (name: string) => {
    running.splice(0, running.length, ...running.filter((one) => one.name !== name));
    members.down.add(name);
  };
  return { unfit, holdersAfter, sent, steps, kill };
}

test('the next holder sends tickle ACKs to the clients of a dead one, for a while', async () => {
  const { holdersAfter, sent, kill } = cluster();
  expect(await holdersAfter(5_000)).toEqual(['a']);
  expect(sent).toEqual([]);
  kill('a');
  expect(await holdersAfter(30_000)).toEqual(['b']);
  const ip = '4500002800000000400600000a0000c80a000007';
  // Each half of the sequence space with each half of the acknowledgements, and the checksums.
  const round = [
    '000000000000000050100400db2d',
    '0000000080000000501004005b2d',
    '8000000000000000501004005b2d',
    '800000008000000050100400db2c',
  ].map((numbers) => `b ${ip}1f989c40${numbers}0000`);
  expect(sent).toEqual(Array(10).fill(round).flat());
});

test('a holder that cannot serve releases the address early, and does not take it back', async () => {
  const { unfit, holdersAfter } = cluster();
  expect(await holdersAfter(5_000)).toEqual(['a']);
  unfit.add('a');
  expect(await holdersAfter(2_000)).toEqual(['b']);
  unfit.clear();
  expect(await holdersAfter(10_000)).toEqual(['b']);
});

test('the next holder also tickles the clients of one that has stepped down', async () => {
  const { unfit, holdersAfter, sent } = cluster();
  await holdersAfter(5_000);
  unfit.add('a');
  expect(await holdersAfter(2_000)).toEqual(['b']);
  expect(sent[0]).toMatch(/^b .*0a0000071f989c40/);
});

test('a holder that takes the address back tickles its own earlier clients', async () => {
  const { unfit, holdersAfter, sent } = cluster();
  await holdersAfter(5_000);
  for (const name of ['a', 'b', 'c']) unfit.add(name);
  expect(await holdersAfter(5_000)).toEqual([]);
  unfit.clear();
  expect(await holdersAfter(5_000)).toEqual(['a']);
  expect(sent[0]).toMatch(/^a .*0a0000071f989c40/);
});

test('a holder listens for as long as it has the address, so that no client is refused', async () => {
  const { unfit, holdersAfter, steps } = cluster();
  await holdersAfter(5_000);
  unfit.add('a');
  await holdersAfter(2_000);
  const startMs = steps[0]?.[1] ?? 0;
  expect(steps).toEqual([
    ['disconnect', startMs],
    ['close', startMs + 50],
    ['remove', startMs + 50],
  ]);
});
