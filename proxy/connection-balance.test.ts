import { expect, test } from 'vitest';
import { seededRandom, VirtualClock } from '#common';
import { ConnectionBalance } from './connection-balance.ts';

/** Clients send a request every 20 ms, and reconnect to a random worker, as with the kernel. */
async function connectionsAfter(seconds: number, { listening = 8, isBusy = true }) {
  const [clock, random, counts] = [new VirtualClock(), seededRandom(1), new Int32Array(8)];
  const workers = Array.from(
    { length: listening },
    (_, self) => new ConnectionBalance({ counts, self, clock, wasBusy: () => isBusy }),
  );
  let clients = Array.from({ length: 32 }, () => ({ at: 0 }));
  let ended = 0;
  for (let step = 0; step < 50 * seconds; step++) {
    ended = step % 50 === 0 ? 0 : ended;
    clients = clients.map((client) => {
      const worker = workers[client.at];
      worker?.begin(client);
      const isLast = worker?.sheds(client);
      worker?.end(client);
      ended += isLast ? 1 : 0;
      return isLast ? { at: random.below(listening) } : client;
    });
    await clock.advance(20);
  }
  const held = workers.map((_, self) => clients.filter(({ at }) => at === self).length);
  return { held, endedInLastSecond: ended };
}

test('connections of busy workers become evenly distributed and then stay open', async () => {
  expect(await connectionsAfter(8, {})).toEqual({ held: Array(8).fill(4), endedInLastSecond: 0 });
});

test('an idle worker closes no connection', async () => {
  expect((await connectionsAfter(1, { isBusy: false })).held[0]).toBe(32);
});

test('the only listening worker closes no connection', async () => {
  expect(await connectionsAfter(1, { listening: 1 })).toEqual({ held: [32], endedInLastSecond: 0 });
});
