/** Replay a seed with `./pileus sim --only gateways --seed N --days 0.001 --events`. */
// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { simulateGateways } from './simulation.ts';

const fixed = process.env.PILEUS_TEST_SEED;
const seeds = fixed === undefined ? seedsOf({ usual: 1, all: 3 }) : [Number(fixed)];

test.each(seeds)('loses no acknowledged write between gateways, seed %i', async (seed) => {
  const report = await simulateGateways({ seed, days: 0.001 });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(100);
});
