/** The slower fixed seeds of the product simulation. */
// @slow
import { expect, test } from 'vitest';
import { runSeeds } from './run-seeds.ts';

test('a cluster meets every guarantee for months, and its seed replays exactly', async () => {
  const [run, again] = await runSeeds('--seed=32', '--seeds=2', '--step=0');
  expect(run?.days).toBeGreaterThan(90);
  expect(run?.operations).toBeGreaterThan(200);
  expect(run?.faults).toBeGreaterThan(2);
  expect(again).toEqual(run);
}, 600_000);

test('a single machine replays exactly, also after another run in the same process', async () => {
  const [run, again] = await runSeeds('--profile=one-machine', '--seed=1', '--seeds=2', '--step=0');
  expect(run?.trace).toMatch(/^\w{16}$/);
  expect(again).toEqual(run);
}, 300_000);
