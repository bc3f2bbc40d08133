import { expect, test } from 'vitest';
import { dayUs, JumpingClock } from '../testing/jumping-clock.ts';
import { isInFuture, isRecent, waitMsUntil } from './stored-times.ts';

test('a period that began while the clock was ahead ends when the clock is corrected', () => {
  const clock = new JumpingClock();
  clock.jumpUs = 8 * dayUs;
  const atUs = clock.latestUs();
  expect([isRecent(clock, atUs, 60e6), isInFuture(clock, atUs)]).toEqual([true, false]);
  clock.jumpUs = 0;
  expect([isRecent(clock, atUs, 60e6), isInFuture(clock, atUs)]).toEqual([false, true]);
});

test('a jump neither ends a wait nor prolongs it', async () => {
  const clock = new JumpingClock();
  const atUs = clock.nowUs() + dayUs;
  expect(waitMsUntil(clock, atUs)).toBe(dayUs / 1000);
  for (const days of [8, -8]) {
    clock.jumpUs = days * dayUs;
    expect(waitMsUntil(clock, atUs)).toBe(60_000);
  }
  clock.jumpUs = 0;
  await clock.advance(dayUs / 1000);
  expect(waitMsUntil(clock, atUs)).toBe(0);
});
