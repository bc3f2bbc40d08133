import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { FaultyCalls } from '../testing/disk-bay.ts';
import { counterIndex, SharedDisk } from './shared-disk.ts';

function twoThreads() {
  const [shared, clock] = [new SharedDisk(), new VirtualClock()];
  shared.limitCalls(3);
  const threads = [0, 1].map((thread) => new FaultyCalls(shared, clock, thread));
  return { shared, clock, threads };
}

test.each([0, 2 ** 31 - 5])('threads share one limit, from ticket %i on', async (first) => {
  const { shared, clock, threads } = twoThreads();
  for (const index of [counterIndex.issued, counterIndex.ended]) shared.add(index, first);
  for (const calls of threads) calls.pause();
  const done = Array.from({ length: 20 }, (_, at) =>
    threads[at % 2]?.run('transfer', 0, async () => at),
  );
  await clock.advance(1000);
  expect(threads.map(({ threadsInUse }) => threadsInUse)).toEqual([2, 1]);
  expect([shared.waitedMs, shared.stalledMs]).toEqual([1000, 1000]);
  for (const calls of threads) calls.resume();
  // The clock is stopped, so only the end of a call can wake the other thread.
  expect(await Promise.all(done)).toEqual([...done.keys()]);
  await clock.advance(200);
  expect(shared.waitedMs).toBe(0);
  expect(clock.step()).toBe(false);
});

test('a long call is not a stall while the disk completes synced writes', async () => {
  const { shared, clock, threads } = twoThreads();
  void threads[0]?.run('sync', 0, () => new Promise(() => {}));
  for (let round = 0; round < 10; round++) {
    await threads[1]?.run('sync', 0, async () => {});
    await clock.advance(300);
  }
  expect([shared.waitedMs, shared.stalledMs]).toEqual([3000, 200]);
});

test('the end of a call wakes only the thread whose call may start', () => {
  const shared = new SharedDisk();
  shared.limitCalls(1);
  for (const thread of [1, 2]) shared.requestWakeUp(thread, thread);
  shared.add(counterIndex.ended, 1);
  shared.wakeReady(0);
  expect([1, 2].filter((thread) => shared.awaitWakeUp(thread) === undefined)).toEqual([1]);
});
