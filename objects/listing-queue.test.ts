import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { ListingQueue } from './listing-queue.ts';

const long = { entries: Array.from({ length: 1_000 }, () => 0), more: true };

/** Returns the start time of each listing, after one long listing of `big`. */
async function startsMs(keys: readonly string[], takesMs: number): Promise<number[]> {
  const clock = new VirtualClock();
  const queue = new ListingQueue(clock);
  await queue.run('big', async () => long);
  const fromMs = clock.monotonicMs();
  const starts: number[] = [];
  const listings = keys.map((key, at) =>
    queue.run(key, async () => {
      starts[at] = clock.monotonicMs() - fromMs;
      await clock.sleep(takesMs);
      if (at === 0) throw new Error('no quorum');
      return long;
    }),
  );
  await Promise.all([Promise.allSettled(listings), clock.advance(10 * takesMs)]);
  return starts;
}

test('long listings run two at a time, also after a failure, and short ones do not wait', async () => {
  const keys = ['big', 'big', 'big', 'big', 'big', 'other'];
  expect(await startsMs(keys, 10)).toEqual([0, 0, 10, 10, 20, 0]);
});

test('a hanging listing delays the others only for a limited time', async () => {
  expect(await startsMs(Array(5).fill('big'), 10_000)).toEqual([0, 0, 100, 100, 200]);
});
