import { expect, it } from 'vitest';
import { VirtualClock } from '#common';
import { DelayQueue } from './delay-queue.ts';

it.each([
  [5, 11],
  [1000, 161],
])('handles entries %i ms apart in %i rounds, and none early', async (everyMs, rounds) => {
  const clock = new VirtualClock();
  const [handledAt, delays] = [new Set<number>(), [] as number[]];
  const queue = new DelayQueue<number>(clock, 2000, async (addedMs) => {
    handledAt.add(clock.monotonicMs());
    delays.push(clock.monotonicMs() - addedMs);
  });
  for (let entry = 0; entry < 161; entry++) {
    queue.add(clock.monotonicMs());
    await clock.advance(everyMs);
  }
  await clock.advance(3000);
  expect([delays.length, handledAt.size]).toEqual([161, rounds]);
  expect(delays.filter((ms) => ms < 2000 || ms > 2250)).toEqual([]);
});
