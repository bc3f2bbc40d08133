import { expect, test } from 'vitest';
import { steadyTime } from './steady-time.ts';

test('follows the wall clock back at once, and forward at twice the speed of real time', () => {
  let [wallUs, realMs] = [1_000_000, 0];
  const now = steadyTime({ nowUs: () => wallUs, monotonicMs: () => realMs });
  const after = (ms: number, jumpUs = 0) => {
    realMs += ms;
    wallUs += ms * 1_000 + jumpUs;
    return now();
  };
  expect([after(10), after(10, 500_000), after(1_000), after(10, -2_000_000)]).toEqual([
    1_010_000, 1_030_000, 2_520_000, 530_000,
  ]);
});
