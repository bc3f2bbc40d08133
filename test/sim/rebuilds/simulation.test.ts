/** A small rebuild simulation. `./pileus sim --only rebuilds --seeds 1` uses 100 machines. */
// @slow
import { expect, test } from 'vitest';
import { simulateRebuilds } from './simulation.ts';

const shape = { machines: 16, devicesPerMachine: 3, racks: 4, partPower: 10 };

test('16 machines lose a disk, a machine and a rack, and share the repair evenly', async () => {
  const { violations, faults, operations } = await simulateRebuilds({ seed: 1, shape });
  expect(violations).toEqual([]);
  expect(faults).toBe(6);
  expect(operations).toBeGreaterThan(2 ** shape.partPower);
});
