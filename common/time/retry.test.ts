import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { seededRandom } from '../random.ts';
import { backoffMs, type RetryPolicy, retry } from './retry.ts';

const backoff = { firstMs: 100, maxMs: 1_000 };

async function attemptTimes(policy: Partial<RetryPolicy>, succeedsAt = 0) {
  const clock = new VirtualClock();
  const times: number[] = [];
  const outcome = retry(
    { ...backoff, clock, attemptsMax: 4, isRetryable: () => true, ...policy },
    async (attempt) => {
      times.push(clock.monotonicMs());
      if (attempt !== succeedsAt) throw new Error(`attempt ${attempt}`);
      return 'done';
    },
  ).catch((error: Error) => error.message);
  await clock.advance(60_000);
  return { times, outcome: await outcome };
}

test('the delay doubles up to the maximum, after any number of retries', () => {
  const delays = [0, 1, 3, 4, 5_000].map((retries) => backoffMs(retries, backoff));
  expect(delays).toEqual([100, 200, 800, 1_000, 1_000]);
});

test('jitter spreads the delay over its upper half', () => {
  const random = seededRandom(1);
  const delays = Array.from({ length: 200 }, () => backoffMs(9, backoff, random));
  expect([Math.min(...delays), Math.max(...delays)].map((ms) => Math.round(ms / 50))).toEqual([
    10, 20,
  ]);
});

test('retry returns the first success, or the error of the last attempt', async () => {
  expect(await attemptTimes({}, 2)).toEqual({ times: [0, 100], outcome: 'done' });
  expect(await attemptTimes({})).toEqual({ times: [0, 100, 300, 700], outcome: 'attempt 4' });
});

test('an error that is not retryable is rethrown at once', async () => {
  expect((await attemptTimes({ isRetryable: () => false })).times).toEqual([0]);
});

test('a requested delay is honored up to the maximum, and ends the retries beyond it', async () => {
  expect((await attemptTimes({ requestedMs: () => 300 })).times).toEqual([0, 300, 600, 1_000]);
  expect((await attemptTimes({ requestedMs: () => 1_001 })).times).toEqual([0]);
});
