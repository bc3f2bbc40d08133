// @slow
import { expect, test } from 'vitest';
import { simulateFailover } from './simulation.ts';

test.each([1, 2, 3])(
  'seed %i: one controller at a time, and no acknowledged transaction is lost',
  async (seed) => {
    const report = await simulateFailover({ seed, days: 0.02 });
    expect(
      report.violations,
      `./pileus sim --only failover --seed ${seed} --days 0.02 --events`,
    ).toEqual([]);
    expect(report.operations).toBeGreaterThan(50);
  },
);

test('the same seed produces the same failover trace', async () => {
  const run = () => simulateFailover({ seed: 4, days: 0.005 });
  expect((await run()).trace).toBe((await run()).trace);
});
