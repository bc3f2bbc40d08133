/** The object service under every kind of fault, a seed with one worker and one with four; `./pileus sim --only objects` runs as many as one likes. */
import { expect, test } from 'vitest';
import { simulateObjects } from './simulation.ts';

const fixed = process.env.PILEUS_TEST_SEED;
const seeds = fixed === undefined ? [1, 5] : [Number(fixed)];

test.each(seeds)('objects and versions keep every promise, seed %i', async (seed) => {
  const report = await simulateObjects({ seed, days: 0.02 });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(50);
  expect(report.faults).toBeGreaterThan(5);
});
