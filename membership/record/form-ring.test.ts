import { expect, test } from 'vitest';
import { assert } from '#common';
import { buildRing, nextWave, parseRingSpec, type Ring } from '#ring';
import { targetOf } from '../ring/ring-plan.ts';
import type { MemberEntry } from './cluster-record.ts';
import { formRing } from './form-ring.ts';

/** Joins machines with disks of these sizes in GiB, one after the other. */
function grow(...machines: number[][]) {
  const devices = (machines[0] ?? []).map((_, id) => ({
    id,
    region: 1,
    zone: id + 1,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: 100,
  }));
  const replicas = Math.min(3, devices.length);
  let { ring } = buildRing(parseRingSpec({ part_power: 6, replicas, overload: 0, devices }));
  let members: MemberEntry[] = [];
  let id = 0;
  for (const [at, sizes] of machines.entries()) {
    const name = `m${at + 1}`;
    const place = { host: name, portBase: 8080, zone: at + 1, region: 1 };
    const disks = sizes.map((gib) => ({ id: id++, sizeBytes: gib * 2 ** 30 }));
    members.push({
      name,
      id: name,
      processName: name,
      ...place,
      state: 'active',
      devices: disks,
      isPlaced: false,
    });
    const formed = at === 0 ? undefined : form(ring, members);
    if (formed !== undefined) members = members.map((one) => ({ ...one, isPlaced: true }));
    ring = formed ?? ring;
  }
  return { ring, members };
}

const form = (ring: Ring, members: MemberEntry[], leaving: number[] = []) =>
  formRing({ ring, goal: ring, members, leaving: new Set(leaving), portOf: () => 8090 });

function placements(ring: Ring): string[] {
  const ownersOf = (_: unknown, at: number) =>
    ring
      .primaries(at)
      .map(({ ip }) => ip)
      .sort()
      .join();
  return [...new Set(Array.from({ length: ring.partitionCount }, ownersOf))];
}

test('the second machine is a spare with one replica, however large it is', () => {
  expect(placements(grow([10, 40], [9000, 9000]).ring)).toEqual(['m1,m1,m2']);
});

test('a first machine with one disk keeps its data until there are three', () => {
  expect(placements(grow([10], [10, 10]).ring)).toEqual(['127.0.0.1']);
  expect(placements(grow([10], [10, 10], [10]).ring)).toEqual(['m1,m2,m3']);
});

test('three machines hold a replica each, in a zone each, and weights are sizes', () => {
  const { ring } = grow([500, 500, 500, 500], [1], [20, 60]);
  expect(placements(ring)).toEqual(['m1,m2,m3']);
  expect(ring.devices.map((one) => one?.weight)).toEqual([500, 500, 500, 500, 1, 20, 60]);
  expect(ring.devices.map((one) => one?.zone)).toEqual([1, 1, 1, 1, 2, 3, 3]);
});

test("a removed machine's replicas all move in the first wave", () => {
  const { ring, members } = grow([10, 10], [10], [90], [30, 5]);
  const target = form(ring, members.toSpliced(2, 1), [3]);
  assert(target !== undefined, 'three machines remain');
  expect(placements(target)).toEqual(['m1,m2,m4']);
  expect(placements(nextWave(ring, target, { partitionsMax: 64 }) ?? ring).join()).not.toContain(
    'm3',
  );
});

test('a removal waits if it leaves too few devices for a stored erasure code', () => {
  const { ring, members } = grow([10, 10], [10, 10], [10, 10]);
  const removal = {
    ring,
    goal: ring,
    members: members.slice(0, 2),
    leaving: new Set([4, 5]),
    portOf: () => 8090,
  };
  expect(formRing({ ...removal, isTooNarrow: (devices) => devices < 6 })).toBeUndefined();
  expect(formRing({ ...removal, isTooNarrow: (devices) => devices < 4 })).toBeDefined();
});

test.each(['is being', 'was'])('the first join does not take back a disk that %s removed', (is) => {
  const { ring } = grow([10, 10, 10, 10]);
  const goal = targetOf(ring, { weights: {}, remove: ['d4'] });
  // The disk d5 waits for its weight.
  const { members } = grow([10, 10, 10, 10, 10], [10]);
  const formed = formRing({
    ring: is === 'was' ? goal : ring,
    goal,
    members: members.map((one) => ({ ...one, isPlaced: false })),
    leaving: new Set(),
    portOf: () => 8090,
  });
  expect(formed?.devices.flatMap((one) => one?.device ?? []).join()).toBe('d1,d2,d3,d5,d6');
});

test('a new disk does not bring back a lost one of the same member', () => {
  const { ring } = grow([10], [10], [10]);
  const { members } = grow([10], [10], [10, 10]);
  const waiting = members.map((one) => ({ ...one, isPlaced: one.name !== 'm3' }));
  const names = form(ring, waiting, [2])?.devices.flatMap((one) => one?.device ?? []);
  expect(names).toEqual(['d1', 'd2', 'd4']);
});
