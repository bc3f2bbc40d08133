import { expect, test } from 'vitest';
import { simulateMemberRecord } from './simulation.ts';

test.each([1, 9])(
  'seed %i: maps form one chain, and no member serves a revoked key',
  async (seed) => {
    const { violations, operations } = await simulateMemberRecord({ seed, days: 0.005 });
    expect(
      violations,
      `./pileus sim --only member-record --seed ${seed} --days 0.005 --events`,
    ).toEqual([]);
    expect(operations).toBeGreaterThan(20);
  },
);
