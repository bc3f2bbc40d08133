import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { RpcClient } from './rpc-client.ts';
import { serveCalls } from './serve.ts';

test('a peer that is silent for fifteen seconds is disconnected, and its calls fail', async () => {
  const clock = new VirtualClock();
  const silent = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  const asking = new RpcClient(silent, { clock });
  const outcomes: unknown[] = [];
  asking.call('anything', {}).catch((error: unknown) => outcomes.push(error));
  await clock.advance(15_000);
  await new Promise((resolve) => setImmediate(resolve));
  expect(outcomes).toEqual([]);
  await clock.advance(3_000);
  await until(() => expect(outcomes).toMatchObject([{ kind: 'unreachable' }]));
  await asking.ended;
});

test.each(['before', 'after'])(
  'a half-open socket that ends %s the start ends the session',
  async (when) => {
    const socket = new Duplex({ read: () => {}, write: (_chunk, _encoding, done) => done() });
    if (when === 'before')
      await new Promise((resolve) => socket.once('end', resolve).resume().push(null));
    const { ended } = serveCalls(socket, {}, { clock: new VirtualClock(), log: silentLogger });
    socket.push(null);
    await ended;
    expect(socket.destroyed).toBe(true);
  },
);
