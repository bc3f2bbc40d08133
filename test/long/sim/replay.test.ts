/** What only members do takes time and randomness from the seed too. */
// @covers membership failover server/member
import { expect, test } from 'vitest';
import { runSeeds } from '../../sim/product/run-seeds.ts';

test('the seed of a cluster replays exactly', async () => {
  const [run, again] = await runSeeds('--seed=32', '--seeds=2', '--step=0');
  expect(run?.trace).toMatch(/^\w{16}$/);
  expect(again).toEqual(run);
});
