import { expect, test } from 'vitest';
import { simulateMembers } from './simulation.ts';

test.each([1, 2])(
  'seed %i: members keep their guarantees under faults, and converge',
  async (seed) => {
    const { violations, operations } = await simulateMembers({ seed, days: 0.001 });
    const command = `./pileus sim --only members --seed ${seed} --days 0.001 --events`;
    expect(violations, command).toEqual([]);
    expect(operations).toBeGreaterThan(10);
  },
);

test('the same seed gives the same run', async () => {
  const run = () => simulateMembers({ seed: 3, days: 0.0003 });
  expect(await run()).toEqual(await run());
});
