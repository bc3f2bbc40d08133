/** Fixed seeds of the product simulation. `./pileus sim --minutes 10` explores new ones. */
// @slow
import { expect, test } from 'vitest';
import { runSeeds } from './run-seeds.ts';

test('a cluster meets every guarantee for months', async () => {
  const [run] = await runSeeds('--seed=32');
  expect(run?.days).toBeGreaterThan(90);
  expect(run?.operations).toBeGreaterThan(200);
  expect(run?.faults).toBeGreaterThan(2);
}, 600_000);

test('a single machine does so too, and replays exactly in the same process', async () => {
  const [run, again] = await runSeeds('--profile=one-machine', '--seed=1', '--seeds=2', '--step=0');
  expect(run?.days).toBeGreaterThan(90);
  expect(run?.operations).toBeGreaterThan(100);
  expect(run?.faults).toBeGreaterThan(0);
  expect(run?.trace).toMatch(/^\w{16}$/);
  expect(again).toEqual(run);
}, 300_000);

test('a run that ends before its first seed fails', async () => {
  await expect(runSeeds('--minutes=0')).rejects.toThrow(
    expect.objectContaining({ message: expect.stringContaining('0 seeds finished') }),
  );
});
