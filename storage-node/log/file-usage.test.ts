import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { type FileStats, FileUsage } from './file-usage.ts';

test.each([1, 2, 3])('file usage matches a simple model, seed %i', (seed) => {
  const random = seededRandom(seed);
  const usage = new FileUsage();
  const model = new Map<number, FileStats>();
  for (let step = 0; step < 600; step++) {
    // Both adjacent and distant file numbers.
    const file = 1 + random.below(20) + 60 * random.below(2) + 1_000_000 * random.below(3);
    if (random.below(2) === 0) {
      usage.delete(file);
      model.delete(file);
    } else {
      const stats = { live: random.below(101) * 2 ** 20, tombstones: step, end: 100 * 2 ** 20 };
      usage.set(file, stats);
      model.set(file, stats);
    }
    const liveOf = (number: number | undefined) => model.get(number ?? 0)?.live ?? Infinity;
    const isEligible = (number: number) => number % 3 > 0;
    const least = Math.min(...[...model.keys()].filter(isEligible).map(liveOf));
    expect([
      liveOf(usage.findEmptiest(0.5, isEligible)),
      usage.find(file),
      usage.liveBytes,
    ]).toEqual([
      least <= 50 * 2 ** 20 ? least : Infinity,
      model.get(file),
      [...model.values()].reduce((sum, { live }) => sum + live, 0),
    ]);
    expect([...usage.numbers()]).toEqual([...model.keys()].sort((a, b) => a - b));
  }
});
