import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { yieldingToClients } from './container-calls.ts';

test.each([
  [false, 100],
  [true, 200],
])('with clients %s, a step of resharding of 100 ms ends after %i ms', async (hasClients, ms) => {
  const clock = new VirtualClock();
  const work = { name: 'moves', step: () => clock.sleep(100).then(() => 'busy' as const) };
  const paced = yieldingToClients({ work, yieldsToClients: async () => hasClients }, clock);
  const startedMs = clock.monotonicMs();
  const ended = paced.step(new AbortController().signal).then(() => clock.monotonicMs());
  await clock.advance(1_000);
  expect((await ended) - startedMs).toBe(ms);
});
