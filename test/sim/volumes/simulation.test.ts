/**
 * Fixed seeds of the volume simulation. Replay: `./pileus sim --only volumes --seed N --events`.
 */
// @slow
import { expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { simulateVolumes } from './simulation.ts';

const fixed = process.env.PILEUS_TEST_SEED;
// Seed 2 runs four workers.
const seeds =
  fixed === undefined ? [2, 1, 3].slice(0, casesOf({ usual: 1, all: 3 })) : [Number(fixed)];

test.each(seeds)('volumes meet every guarantee under faults, seed %i', async (seed) => {
  const report = await simulateVolumes({ seed, days: 0.0005 });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(50);
});
