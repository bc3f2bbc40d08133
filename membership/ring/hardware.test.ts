import { describe, expect, test } from 'vitest';
import { seededRandom, sumOf } from '#common';
import { buildClusterRing, nextWave, parseRingSpec, type Ring } from '#ring';
import { type DeviceDisk, drivesOf, sizesOf } from './hardware.ts';
import { newDevice, newWeights, withDevices } from './new-devices.ts';
import { buildForHardware, targetOf } from './ring-plan.ts';

const on = (blockDevice: string, drives: string[], more: Partial<DeviceDisk> = {}): DeviceDisk => ({
  ...{ machine: 'm1', usedBytes: 0, freeBytes: 100, ...more },
  disk: { blockDevice, drives: drives.map((path) => ({ path })) },
});
const disksOf = (...disks: DeviceDisk[]) => new Map(disks.entries());

const specOf = (devices: object[], replicas = 3) =>
  parseRingSpec({
    part_power: 8,
    replicas,
    devices: devices.map((one, id) => ({
      ...{ id, zone: id + 1, ip: 'm1', port: 1, device: `d${id + 1}`, weight: 100, ...one },
    })),
  });

function mostOnOneDrive(ring: Ring, driveOf: (id: number) => number): number {
  const counts = Array.from({ length: ring.partitionCount }, (_, partition) =>
    [...Map.groupBy(ring.primaries(partition), ({ id }) => driveOf(id)).values()].map(
      ({ length }) => length,
    ),
  );
  return Math.max(...counts.flat());
}

test('partitions and volumes that overlap on a drive fail together, on one machine only', () => {
  const driveOf = drivesOf(
    disksOf(
      on('sda1', ['sda']),
      on('sdb1', ['sdb']),
      on('lv', ['sdb', 'sdc']),
      on('sdc2', ['sdc']),
      on('sda1', ['sda'], { machine: 'm2' }),
      on('tank', []),
      on('tank', []),
    ),
  );
  expect([0, 1, 2, 3, 4, 5, 6, 7].map(driveOf)).toEqual([0, 1, 1, 1, 4, 5, 5, 7]);
});

test('the namespaces of an NVMe drive fail together', () => {
  const paths = ['nvme0n1', 'nvme0n2', 'nvme1n1', 'nvme10n1'].map((name) => `/dev/${name}`);
  const driveOf = drivesOf(disksOf(...paths.map((path) => on(path, [path]))));
  expect([0, 1, 2, 3].map(driveOf)).toEqual([0, 0, 2, 3]);
});

test('devices share the size of their file system, but not of their drive', () => {
  const sizes = sizesOf(
    disksOf(on('a1', ['a']), on('a1', ['a'], { usedBytes: 20 }), on('a2', ['a'])),
  );
  expect([...sizes.values()]).toEqual([60, 60, 100]);
});

test('a disk in use is as large as an empty one of its kind', () => {
  const used = on('a1', ['a'], { usedBytes: 90, overheadBytes: 10, freeBytes: 0 });
  const empty = on('b1', ['b'], { usedBytes: 0, freeBytes: 100 });
  expect([...sizesOf(disksOf(used, empty)).values()]).toEqual([100, 100]);
});

describe('disks that are added to four folders on one disk', () => {
  const trial = buildClusterRing(specOf([{}, {}, {}, {}]));
  const grown = (count: number, zone?: number) => {
    const ids = Array.from({ length: count }, (_, at) => 4 + at);
    const location = { region: 1, ip: 'm1', port: 1 };
    const added = ids.map((id) =>
      newDevice({ ...location, id, zone: zone ?? id + 1, device: `d${id + 1}` }),
    );
    const ring = withDevices(trial, added);
    const folders = [0, 1, 2, 3].map(() => on('a', ['a'], { freeBytes: 4000 }));
    const disks = disksOf(
      ...folders,
      ...ids.map((id) => on(`n${id}`, [`n${id}`], { freeBytes: 1000 })),
    );
    const [weights, driveOf] = [newWeights(ring, disks), drivesOf(disks)];
    return { weights, driveOf, target: targetOf(ring, { weights, remove: [] }, { driveOf }) };
  };

  test.each([undefined, 1, 9])('leave it one replica, with the zone %s', (zone) => {
    const { weights, target, driveOf } = grown(3, zone);
    expect(weights).toEqual({ d5: 100, d6: 100, d7: 100 });
    expect(mostOnOneDrive(target, driveOf)).toBe(1);
  });

  test('take one replica of every partition, if there is only one', () => {
    const { target, driveOf } = grown(1);
    expect(mostOnOneDrive(target, driveOf)).toBe(2);
  });
});

test('other zones alone take a wave, since fragments follow them', () => {
  const ring = buildClusterRing(specOf([{}, {}, {}]));
  const relabelled = buildClusterRing(specOf([{}, { zone: 1 }, {}]), ring);
  expect(nextWave(ring, relabelled, { partitionsMax: 0 })?.devices[1]?.zone).toBe(1);
});

test('the first of two members keeps its two replicas on different drives', () => {
  const devices = [{}, {}, {}, { weight: 10 }, { ip: 'm2' }];
  const driveOf = (id: number) => (id < 3 ? 0 : id);
  const ring = buildForHardware(specOf(devices), undefined, { majorityOn: 'm1:1', driveOf });
  expect(mostOnOneDrive(ring, driveOf)).toBe(1);
});

test('replicas share no drive in any layout with enough drives', () => {
  for (let seed = 0; seed < 60; seed++) {
    const random = seededRandom(seed);
    const drives = [0, 1, 2, ...Array.from({ length: 1 + random.below(8) }, () => random.below(5))];
    const devices = drives.map(() => ({
      zone: 1 + random.below(6),
      weight: 1 + random.below(1000),
    }));
    const driveOf = (id: number) => drives.indexOf(drives[id] ?? 0);
    const ring = buildForHardware(specOf(devices), undefined, { driveOf });
    expect(mostOnOneDrive(ring, driveOf), `seed ${seed}`).toBe(1);
    expect(sumOf(ring.rows.map(({ length }) => length))).toBe(3 * 256);
  }
});
