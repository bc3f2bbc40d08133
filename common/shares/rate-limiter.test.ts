import { expect, test } from 'vitest';
import { VirtualClock } from '../index.ts';
import { RateLimiter } from './rate-limiter.ts';

test('a burst is free, and unused time saves no more than the burst', async () => {
  const clock = new VirtualClock();
  const limiter = new RateLimiter(clock, 10, 5);
  for (const _ of [1, 2]) {
    expect(limiter.waitMs(5)).toBe(0);
    limiter.spend(5);
    expect(limiter.waitMs(1)).toBe(100);
    await clock.advance(60_000);
  }
});

test('a refund gives back no more than was spent', () => {
  const limiter = new RateLimiter(new VirtualClock(), 10);
  limiter.spend(5);
  limiter.spend(-20);
  expect(limiter.waitMs(1)).toBe(100);
});

test.each([
  [10, 20, 1_000],
  [10, 1, 2_000],
  [10, Number.POSITIVE_INFINITY, 0],
  [Number.POSITIVE_INFINITY, 10, 0],
])('a change from %d to %d a second leaves a backlog of %d ms', (before, after, waitMs) => {
  const limiter = new RateLimiter(new VirtualClock(), before);
  limiter.spend(20);
  limiter.setRate(after);
  expect(limiter.waitMs()).toBe(waitMs);
});
