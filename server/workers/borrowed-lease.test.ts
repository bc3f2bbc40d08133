import { expect, it, vi } from 'vitest';
import { VirtualClock } from '#common';
import { borrowLease } from './borrowed-lease.ts';

it.each([
  [500, 1],
  [0, 2],
])('with a grant of %i ms, 100 requests call the main thread %i times', async (grantMs, calls) => {
  const clock = new VirtualClock();
  const confirmLease = vi.fn(async () => grantMs);
  const lease = borrowLease({ confirmLease }, clock);
  await Promise.all(Array.from({ length: 100 }, () => lease.confirm()));
  expect(confirmLease).toHaveBeenCalledTimes(calls);
  expect(lease.isCurrent()).toBe(grantMs > 0);
  await clock.advance(500);
  expect(lease.isCurrent()).toBe(false);
});

it('a failed renewal fails all waiters, and the next request retries', async () => {
  const confirmLease = vi.fn(async () => 500).mockRejectedValueOnce(new Error('no lease'));
  const lease = borrowLease({ confirmLease }, new VirtualClock());
  const outcomes = await Promise.allSettled([lease.confirm(), lease.confirm()]);
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  await lease.confirm();
  expect(lease.isCurrent()).toBe(true);
});
