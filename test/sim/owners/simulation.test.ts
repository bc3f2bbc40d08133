/** Fixed seeds. `./pileus sim --only owners` runs more. */
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { simulateOwners } from './simulation.ts';

test.each(seedsOf({ usual: 1, all: 100 }))(
  'writers of one row get true answers under faults, seed %i',
  async (seed) => {
    const report = await simulateOwners({ seed, days: 0.06 });
    expect(report.violations).toEqual([]);
    expect(report.faults).toBeGreaterThan(20);
  },
);
