/** Identity in three regions, on virtual time. */
// @slow
import { expect, test } from 'vitest';
import { simulateRegionIdentity } from './simulation.ts';

test('revocations and acknowledged changes survive each kind of disaster', async () => {
  const { violations, operations } = await simulateRegionIdentity({ seed: 1, days: 0.0015 });
  const command = './pileus sim --only region-identity --seed 1 --days 0.0015 --events';
  expect(violations, command).toEqual([]);
  expect(operations).toBeGreaterThan(80);
});
