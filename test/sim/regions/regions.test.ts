import { expect, test } from 'vitest';
import { simulateRegions } from './simulation.ts';

test('three regions converge after an episode of faults', async () => {
  const { violations } = await simulateRegions({ seed: 19, days: 0.3 });
  expect(violations).toEqual([]);
});
