import { expect, test } from 'vitest';
import { shrink } from './shrink.ts';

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
