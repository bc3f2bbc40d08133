/** Seeds of the cluster simulation in which ring changes begin and end the use of classes. */
// @covers ring/classes.ts ring/halves.ts ring/hash-ranges.ts quorum/blobs/blob-places.ts
import { expect, test } from 'vitest';
import { hasClasses, simulate } from '../../sim/simulation/simulation.ts';

test.each([6, 14, 22])('classes of disks keep every guarantee, seed %i', async (seed) => {
  expect(hasClasses(seed)).toBe(true);
  const report = await simulate({ seed, days: 0.2 });
  expect(report.violations).toEqual([]);
  expect(report.operations).toBeGreaterThan(50);
});
