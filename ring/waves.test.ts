// @slow
import { describe, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { buildRing } from './builder.ts';
import { JointRing } from './joint-ring.ts';
import { planMoves } from './moves.ts';
import type { Ring } from './placement.ts';
import { parseRingSpec } from './spec.ts';
import { countWaves, nextWave, waveSizeOf } from './waves.ts';

interface Wanted {
  readonly weights: readonly (number | undefined)[];
  readonly replicas: number;
}

function specOf({ weights, replicas }: Wanted) {
  const devices = weights.flatMap((weight, id) =>
    weight === undefined
      ? []
      : [
          {
            id,
            region: 1,
            zone: (id % 4) + 1,
            ip: `10.0.0.${id}`,
            port: 6200,
            device: `d${id}`,
            weight,
          },
        ],
  );
  return parseRingSpec({ part_power: 6, replicas, overload: 0, devices });
}

const holders = (ring: Ring, partition: number) =>
  ring
    .primaries(partition)
    .map(({ id }) => id)
    .sort((a, b) => a - b);

const start: Wanted = { weights: [100, 100, 100, 100, 100, 100], replicas: 3 };
const changes: Readonly<Record<string, Wanted>> = {
  'a device is added': { weights: [...start.weights, 100], replicas: 3 },
  'a device is drained': { weights: [100, 100, 0, 100, 100, 100], replicas: 3 },
  'two devices are removed': { weights: [undefined, 100, undefined, 100, 100, 100], replicas: 3 },
  'weights change': { weights: [50, 100, 150, 100, 20, 200], replicas: 3 },
  'one replica more': { weights: start.weights, replicas: 4 },
  'two replicas more, a fraction, and a device less': {
    weights: [100, 100, 100, 100, 100],
    replicas: 4.5,
  },
  'one replica less': { weights: start.weights, replicas: 2 },
  'fewer replicas and other weights': { weights: [10, 100, 300, 100, 100, 1], replicas: 1.5 },
};

describe('waves', () => {
  for (const [name, wanted] of Object.entries(changes))
    test(`${name}: moves one replica of a partition at a time, until the target is reached`, () => {
      const current = buildRing(specOf(start)).ring;
      const target = buildRing(specOf(wanted), current).ring;
      let ring = current;
      let waves = 0;
      for (;;) {
        const next = nextWave(ring, target, { partitionsMax: 10 });
        if (next === undefined) break;
        const plan = planMoves(ring, next);
        expect(plan.worstPartitionMoves).toBeLessThanOrEqual(1);
        expect(plan.partitionsTouched).toBeLessThanOrEqual(10);
        expect(next.version).toBe((ring.version ?? 0) + 1);
        const joint = new JointRing(ring, next);
        for (let partition = 0; partition < 64; partition++) {
          const before = holders(ring, partition);
          const after = holders(next, partition);
          const both = new Set([...before, ...after]);
          expect(new Set(joint.primaries(partition).map(({ id }) => id))).toEqual(both);
          expect(both.size).toBeLessThanOrEqual(before.length + 1);
          const standIns = [...joint.handoffs(partition)].map(({ device }) => device.id);
          expect(standIns.some((id) => both.has(id))).toBe(false);
          expect(new Set(standIns).size).toBe(standIns.length);
        }
        ring = next;
        waves += 1;
      }
      for (let partition = 0; partition < 64; partition++)
        expect(holders(ring, partition)).toEqual(holders(target, partition));
      expect(waves).toBe(countWaves(current, target, { partitionsMax: 10 }));
      expect(waves).toBeGreaterThan(0);
    });

  test('partitions with the most replicas on removed devices move first', () => {
    const current = buildRing(specOf(start)).ring;
    const weights = [undefined, 100, undefined, 100, 100, 100, 300, 300];
    let target = current;
    for (let round = 0; round < 3; round++)
      target = buildRing(specOf({ ...start, weights }), target).ring;
    const lostIn = (ring: Ring, partition: number) =>
      holders(ring, partition).filter((id) => weights[id] === undefined).length;
    const order: number[] = [];
    for (let ring = current; ;) {
      const next = nextWave(ring, target, { partitionsMax: 1 });
      if (next === undefined) break;
      for (const partition of planMoves(ring, next).partitions) order.push(lostIn(ring, partition));
      ring = next;
    }
    expect([...new Set(order)]).toEqual([2, 1, 0]);
    expect(order).toEqual(order.toSorted((a, b) => b - a));
  });

  test('the count of waves is exact for random changes', () => {
    const random = seededRandom(3);
    const wanted = (): Wanted => ({
      weights: Array.from({ length: 9 }, (_, id) => [0, 50, 100, 300][random.below(4)] || id >> 2),
      replicas: 1 + random.below(7) / 2,
    });
    for (let round = 0; round < 40; round++) {
      const [current, target] = [
        buildRing(specOf(wanted())).ring,
        buildRing(specOf(wanted())).ring,
      ];
      const options = { partitionsMax: 1 + random.below(70) };
      let waves = 0;
      for (let ring = nextWave(current, target, options); ring !== undefined; waves++)
        ring = nextWave(ring, target, options);
      expect(countWaves(current, target, options)).toBe(waves);
    }
  });

  test('counting waves reads the rings no more often for many waves than for one', () => {
    const current = buildRing(specOf(start)).ring;
    const target = buildRing(specOf({ ...start, weights: [1, 1, 1, 1, 1, 1, 6] }), current).ring;
    const readsFor = (partitionsMax: number) => {
      let reads = 0;
      const counted = new Proxy(target, {
        get: (ring, name) => {
          reads += 1;
          return Reflect.get(ring, name);
        },
      });
      return { waves: countWaves(current, counted, { partitionsMax }), reads };
    };
    expect(readsFor(1).waves).toBeGreaterThan(30);
    expect(readsFor(1).reads).toBe(readsFor(64).reads);
  });

  test('by default a wave grows with the number of devices', () => {
    const sizeWith = (length: number, partitionsMax = 0) => {
      const weights = Array.from({ length }, () => 1);
      return waveSizeOf(buildRing(specOf({ ...start, weights })).ring, { partitionsMax });
    };
    expect([sizeWith(4), sizeWith(100), sizeWith(100, 8)]).toEqual([64, 400, 8]);
  });

  test('a change can be reversed halfway', () => {
    const random = seededRandom(7);
    const current = buildRing(specOf(start)).ring;
    const target = buildRing(specOf(changes['two devices are removed'] as Wanted), current).ring;
    let ring = current;
    for (let wave = 0; wave < 3 + random.below(3); wave++)
      ring = nextWave(ring, target, { partitionsMax: 7 }) ?? ring;
    for (let next = nextWave(ring, current, { partitionsMax: 7 }); next !== undefined;) {
      ring = next;
      next = nextWave(ring, current, { partitionsMax: 7 });
    }
    for (let partition = 0; partition < 64; partition++)
      expect(holders(ring, partition)).toEqual(holders(current, partition));
  });

  test('a change of weights terminates if the device list has a hole', () => {
    const current = buildRing(specOf({ ...start, weights: [100, undefined, 100, 100, 100] })).ring;
    const weights = [100, undefined, 100, 100, 99.9];
    const target = buildRing(specOf({ ...start, weights }), current).ring;
    // Fragments are placed by weight alone, so there is a wave even if no replica moves.
    const only = nextWave(current, target, { partitionsMax: 64 }) ?? current;
    expect(only.devices[4]?.weight).toBe(99.9);
    expect(nextWave(only, target, { partitionsMax: 64 })).toBeUndefined();
    expect(countWaves(current, target, { partitionsMax: 64 })).toBe(1);
  });

  test('a joint ring rejects two moving replicas of a partition', () => {
    const current = buildRing(specOf(start)).ring;
    const target = buildRing(specOf({ ...start, replicas: 1 })).ring;
    expect(() => new JointRing(current, target)).toThrow(
      withCode('ring-invariant', /More than one replica/),
    );
  });
});

test.each([0, 2])('of two devices that leave, the dead one goes first: %i', (dead) => {
  const { ring } = buildRing(specOf(start));
  const spec = specOf({ weights: [undefined, 100, undefined, 100, 100, 100], replicas: 3 });
  const target = buildRing(spec, ring).ring;
  const wave = nextWave(ring, target, { partitionsMax: 64, dead: [dead] }) ?? ring;
  const left = new Set(wave.rows.flatMap((row) => [...row]));
  expect([left.has(dead), left.has(2 - dead)]).toEqual([false, true]);
});

test.for([
  { gib: 1000, freeGib: 0, partitionsMax: 0, share: 1 / 50 },
  { gib: 0.05, freeGib: 0, partitionsMax: 0, share: 1 / 12 },
  { gib: 1000, freeGib: 100, partitionsMax: 0, share: 1 / 96 },
  { gib: 1000, freeGib: 0, partitionsMax: 64, share: 1 / 50 },
])('a wave takes enough off each full device to make it writable: %o', (one) => {
  const specWith = (length: number) => ({
    ...specOf({ weights: Array.from({ length }, () => 100), replicas: 6 }),
    partPower: 10,
  });
  const { ring } = buildRing(specWith(8));
  const [usedBytes, freeBytes] = [one.gib * 2 ** 30, one.freeGib * 2 ** 30];
  const space = new Map(Array.from({ length: 8 }, (_, id) => [id, { usedBytes, freeBytes }]));
  const target = buildRing(specWith(12), ring).ring;
  const wave = nextWave(ring, target, { partitionsMax: one.partitionsMax, space }) ?? ring;
  const entriesOf = ({ rows }: Ring, id: number) =>
    rows.flatMap((row) => [...row]).filter((device) => device === id).length;
  for (const id of space.keys())
    expect(1 - entriesOf(wave, id) / entriesOf(ring, id)).toBeCloseTo(one.share, 2);
});
