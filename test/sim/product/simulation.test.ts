/** A fixed seed of the product simulation. `./pileus sim --minutes 10` explores new ones. */
import { expect, test } from 'vitest';
import { runSeeds } from './run-seeds.ts';
import { shrink } from './shrink.ts';

test('a single machine meets every guarantee for months', async () => {
  // `slow-seeds.test.ts` runs this seed with the sweep's operations.
  const [run] = await runSeeds('--profile=one-machine', '--seed=1', '--without=operations');
  expect(run?.days).toBeGreaterThan(90);
  expect(run?.operations).toBeGreaterThan(100);
  expect(run?.faults).toBeGreaterThan(0);
}, 300_000);

test('a run that ends before its first seed fails', async () => {
  await expect(runSeeds('--minutes=0')).rejects.toThrow(
    expect.objectContaining({ message: expect.stringContaining('0 seeds finished') }),
  );
});

test('shrinking keeps exactly the features that the same failure needs', async () => {
  const features = [
    'swift',
    'kill',
    'pause',
    'locks',
    'proxy.a',
    'proxy.b',
    'episode-1',
    'episode-2',
  ];
  const needed = ['pause', 'proxy.b', 'episode-2'];
  const run = async (without: readonly string[]) => {
    const kept = features.filter((name) => !without.includes(name));
    const fails = needed.every((name) => kept.includes(name));
    return { features: kept, violations: [fails ? 'data: lost' : 'status: another failure'] };
  };
  const { report } = await shrink(await run([]), run, () => false);
  expect(report.features).toEqual(needed);
});
