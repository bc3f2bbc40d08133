// @slow
import { expect, test } from 'vitest';
import { simulateLeases } from './simulation.ts';

test.each([1, 2, 3])('no server runs twice, and all run in the end: seed %i', async (seed) => {
  const report = await simulateLeases({ seed, days: 0.04 });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(0);
});

test('a seed replays exactly', async () => {
  const run = () => simulateLeases({ seed: 4, days: 0.01 });
  expect(await run()).toEqual(await run());
});
