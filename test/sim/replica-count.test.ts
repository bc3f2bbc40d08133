/** The cluster simulation, while the number of replicas rises and falls between one and three. */
// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { buildRing, parseRingSpec } from '#ring';
import { simulate } from './simulation/simulation.ts';

const devices = [0, 1, 2].map((id) => ({
  ...{ id, region: 1, zone: id + 1, weight: 100 },
  ...{ ip: `10.0.0.${id + 1}`, port: 6200, device: `d${id + 1}` },
}));

// An only replica is not expected to survive the loss of its disk, but either of two is.
const cases = [1, 2].flatMap((least) =>
  seedsOf({ usual: 1, all: 6 }).map((seed) => ({ least, seed })),
);

test.each(cases)(
  'from $least to 3 replicas and back, every history is linearizable, seed $seed',
  async ({ least, seed }) => {
    const counts = new Set<number>();
    const report = await simulate({
      seed,
      days: 0.2,
      ring: buildRing(parseRingSpec({ part_power: 4, replicas: least, devices })).ring,
      keepsData: least === 1,
      nextChange({ replicaCount }, random) {
        counts.add(replicaCount);
        const higher = replicaCount + 1 + random.below(3 - Math.min(2, replicaCount));
        // Each change also moves replicas, as one that adds a disk does.
        const weights = { d3: 50 + random.below(150) };
        return { weights, remove: [], replicas: replicaCount === 3 ? least : higher };
      },
    });
    expect(report.violations).toEqual([]);
    expect(counts.size).toBeGreaterThan(1);
    expect(report.operations).toBeGreaterThan(50);
  },
);
