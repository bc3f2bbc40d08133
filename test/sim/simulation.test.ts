/** Fixed seeds of the cluster simulation. Replay one with `./pileus sim --seed N --events`. */
// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { simulate } from './simulation/simulation.ts';

const fixed = process.env.PILEUS_TEST_SEED;
const seeds = fixed === undefined ? seedsOf({ usual: 1, all: 5 }) : [Number(fixed)];
const days = 0.2;

test.each(seeds)('the cluster meets every guarantee under faults, seed %i', async (seed) => {
  const report = await simulate({ seed, days });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(50);
  expect(report.faults).toBeGreaterThan(5);
});
