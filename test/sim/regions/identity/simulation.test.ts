/** Identity in three regions, on virtual time. */
// @slow
import { expect, test } from 'vitest';
import { simulateRegionIdentity } from './simulation.ts';

test.each([1, 2])('seed %i: revocations and acknowledged changes survive', async (seed) => {
  const { violations, operations } = await simulateRegionIdentity({ seed, days: 0.002 });
  const command = `./pileus sim --only region-identity --seed ${seed} --days 0.002 --events`;
  expect(violations, command).toEqual([]);
  expect(operations).toBeGreaterThan(20);
});
