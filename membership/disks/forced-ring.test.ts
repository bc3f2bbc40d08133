import { expect, test } from 'vitest';
import { buildClusterRing, JointRing, nextWave, parseRingSpec, type Ring } from '#ring';
import type { ClusterMap } from '../cluster-map.ts';
import { removedDevices } from '../removed-devices.ts';
import { targetOf } from '../ring/ring-plan.ts';
import { type Damage, describeLoss, findRemovalRisk, judgeLoss } from '../status/loss-verdict.ts';
import { forceRing } from './forced-ring.ts';
import { outcomeOf } from './loss-recovery.ts';

const partitions = Array.from({ length: 16 }, (_, partition) => partition);

function mapOf(machines: number, disks = 2, replicas = 3): ClusterMap {
  const devices = Array.from({ length: machines * disks }, (_, id) => {
    const zone = Math.floor(id / disks);
    return { id, zone, ip: `10.0.0.${zone}`, port: 1, device: `d${id + 1}`, weight: 1 };
  });
  const ring = buildClusterRing(parseRingSpec({ part_power: 4, replicas, devices }));
  return { clusterId: 'cluster1', epoch: 1, ring, nodes: [] };
}

const damageOf = (
  away: number[],
  refilling: number[] = [],
  more: Partial<Damage> = {},
): Damage => ({
  away: new Set(away),
  refilling: new Set(refilling),
  rolledBack: new Set(),
  codes: [],
  ...more,
});

/** Each device is intact, away or refilling, and at least one is intact. */
function* allDamages(devices: number): Generator<Damage> {
  const ids = Array.from({ length: devices }, (_, id) => id);
  for (let states = 0; states < 3 ** devices; states++) {
    const those = (state: number) => ids.filter((id) => Math.floor(states / 3 ** id) % 3 === state);
    if (those(0).length > 0) yield damageOf(those(1), those(2));
  }
}

const ownersOf = (ring: Ring, partition: number) => ring.primaries(partition).map(({ id }) => id);

test.each([
  [3, 2, 3],
  [3, 1, 3],
  [5, 1, 3],
  [1, 4, 3],
  [4, 1, 2],
  [2, 3, 4],
  [5, 1, 5],
  [2, 3, 5],
  [3, 2, 6],
])(
  'with %i machines of %i disks and %i replicas, every quorum has each write that survives any damage',
  (machines, disks, replicas) => {
    const map = mapOf(machines, disks, replicas);
    const wrong: unknown[] = [];
    for (const damage of allDamages(machines * disks)) {
      const { ring } = forceRing(map, damage);
      const isIntact = (id: number) => !damage.away.has(id) && !damage.refilling.has(id);
      if (judgeLoss(ring, damage).needsRecovery) wrong.push(damage);
      for (const partition of partitions) {
        const survivors = ownersOf(map.ring, partition).filter(isIntact);
        const owners = ownersOf(ring, partition);
        const voters = owners.filter(isIntact);
        const empty = voters.filter((id) => !survivors.includes(id));
        const quorum = Math.floor(owners.length / 2) + 1;
        const mayHaveMissed = Math.min(survivors.length, Math.ceil(replicas / 2)) - 1;
        if (voters.length < quorum || empty.length + mayHaveMissed >= quorum)
          wrong.push({ damage, partition });
      }
    }
    expect(wrong).toEqual([]);
  },
);

test('partitions that have a quorum keep all their replicas', () => {
  const map = mapOf(5);
  const forced = forceRing(map, damageOf([0, 1, 2, 3]));
  for (const partition of partitions) {
    const before = ownersOf(map.ring, partition);
    if (before.filter((id) => id < 4).length < 2)
      expect(ownersOf(forced.ring, partition)).toEqual(before);
  }
  expect(removedDevices(forced)).toEqual([0, 1, 2, 3]);
});

test('the last machine keeps one replica, and copies nothing', () => {
  const map = mapOf(3);
  const { ring } = forceRing(map, damageOf([0, 1, 2, 3]));
  for (const partition of partitions)
    expect(ownersOf(ring, partition)).toEqual(ownersOf(map.ring, partition).filter((id) => id > 3));
});

test('two survivors of a partition keep their votes while they are being drained', () => {
  const map = mapOf(6, 1);
  const target = targetOf(map.ring, { weights: {}, remove: ['d4', 'd5', 'd6'] });
  const draining = { ...map, ring: nextWave(map.ring, target, { partitionsMax: 1 }) ?? map.ring };
  const damage = damageOf([0, 1]);
  const { ring } = forceRing(draining, damage);
  for (const partition of partitions) {
    const survivors = ownersOf(draining.ring, partition).filter((id) => id > 1);
    const kept = ownersOf(ring, partition).filter((id) => survivors.includes(id));
    expect(kept).toHaveLength(Math.min(2, survivors.length));
  }
  expect(judgeLoss(ring, damage).needsRecovery).toBe(false);
  expect(outcomeOf(draining, damage).losses.at(-1)).toContain('only one replica');
});

test('three survivors of five replicas keep their votes on the last machine', () => {
  const map = mapOf(2, 4, 5);
  const { ring } = forceRing(map, damageOf([0, 4, 5, 6, 7]));
  const survivorsOf = (partition: number) =>
    ownersOf(map.ring, partition).filter((id) => id > 0 && id < 4);
  expect(new Set(partitions.map((one) => survivorsOf(one).length))).toEqual(new Set([1, 2, 3]));
  for (const partition of partitions)
    expect(ownersOf(ring, partition)).toEqual(expect.arrayContaining(survivorsOf(partition)));
});

test('three survivors of five replicas keep their votes while some are being drained', () => {
  const map = mapOf(7, 1, 5);
  const target = targetOf(map.ring, { weights: { d6: 0, d7: 0 }, remove: [] });
  const draining = nextWave(map.ring, target, { partitionsMax: 1 }) ?? map.ring;
  const { ring } = forceRing({ ...map, ring: draining }, damageOf([0, 1, 2]));
  for (const partition of partitions) {
    const survivors = ownersOf(draining, partition).filter((id) => id > 2);
    expect(ownersOf(ring, partition)).toEqual(expect.arrayContaining(survivors));
  }
});

test('each quorum has all three devices that are left for seven replicas', () => {
  const [map, damage] = [mapOf(9, 1, 7), damageOf([0, 1, 2, 3, 4, 5])];
  const { ring } = forceRing(map, damage);
  for (const partition of partitions)
    expect(ownersOf(ring, partition).sort()).toEqual([expect.any(Number), 6, 7, 8]);
  expect(outcomeOf(map, damage).losses.at(-1)).toContain('only 3 replicas');
});

test('a wave that alone lacks a quorum is abandoned without loss', () => {
  const map = mapOf(5, 1);
  const next = nextWave(map.ring, targetOf(map.ring, { weights: { d1: 0 }, remove: [] }), {
    partitionsMax: 1,
  });
  const view = new JointRing(map.ring, next ?? map.ring);
  const moving = partitions.map((one) => view.primaries(one)).find(({ length }) => length === 4);
  const [staying = 0, , arriving = 0] = (moving ?? []).flatMap(({ id }) => (id === 0 ? [] : id));
  const damage = damageOf([staying, arriving]);
  expect(judgeLoss(view, damage).blocked).toBeGreaterThan(0);
  const forced = forceRing({ ...map, next: view.after }, damage);
  expect(forced.next).toBeUndefined();
  expect(judgeLoss(forced.ring, damage).needsRecovery).toBe(false);
});

test.each([
  ['a dead machine', damageOf([0, 1]), undefined],
  ['a dead machine and a dead disk', damageOf([0, 1, 2]), '8 of 16 partitions have no majority'],
  [
    'a dead machine and an empty disk',
    damageOf([0, 1], [2]),
    '8 of 16 partitions have no majority',
  ],
  ['a dead machine under 4+2', damageOf([0, 1], [], { codes: [{ k: 4, m: 2 }] }), undefined],
  [
    'a dead machine under 5+1',
    damageOf([0, 1], [], { codes: [{ k: 5, m: 1 }] }),
    'objects with the erasure code 5+1 may have too few fragments',
  ],
])('after %s, a removal is refused exactly if recover would act', (_, damage, risk) => {
  const map = mapOf(3);
  expect(findRemovalRisk(map.ring, damage)).toBe(risk);
  expect(judgeLoss(map.ring, damage).needsRecovery).toBe(risk !== undefined);
  expect(judgeLoss(forceRing(map, damage).ring, damage).needsRecovery).toBe(false);
});

test('the losses name the share of partitions, the last comparison and the last replicas', () => {
  const { ring } = mapOf(3, 1);
  const lossesOf = (damage: Damage) => describeLoss(judgeLoss(ring, damage), damage).join('\n');
  expect(lossesOf(damageOf([0]))).toBe('');
  expect(lossesOf(damageOf([0], [1], { comparedUs: 0 }))).toMatch(/16 of 16 .* before 1970-01-01/);
  expect(lossesOf(damageOf([0, 1], [2]))).toContain('(100 %), which have no replica left');
  const rolledBack = lossesOf(damageOf([0, 1], [2], { rolledBack: new Set([2]) }));
  expect(rolledBack).toContain('snapshot to which d3 went back');
  expect(rolledBack).not.toContain('no replica left');
});
