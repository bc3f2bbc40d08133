import { expect, test } from 'vitest';
import type { Code } from '#quorum';
import { buildClusterRing, nextWave, type Ring, type RingDevice } from '#ring';
import type { DeviceDisks } from '../ring/hardware.ts';
import {
  findDrainObstacle,
  findRetirementObstacle,
  findSpaceObstacle,
  reweigh,
} from './drain-obstacles.ts';

const firstDead = { 0: 0, 1: 0 };

/** Two devices on each machine. */
function ringOf(machines: number, place: (machine: number) => Partial<RingDevice> = () => ({})) {
  const devices = Array.from({ length: 2 * machines }, (_, id) => {
    const [zone, ip] = [id >> 1, `10.0.0.${id >> 1}`];
    const address = { ip, port: 1, replicationIp: ip, replicationPort: 1 };
    return {
      id,
      device: `d${id + 1}`,
      meta: '',
      weight: 10,
      region: 1,
      zone,
      ...address,
      ...place(zone),
    };
  });
  return buildClusterRing({
    partPower: 6,
    replicas: 3,
    overload: 10,
    minPartHours: 0,
    seed: 0,
    devices,
  });
}

const ring = ringOf(4);
const nodes = [0, 1, 2, 3].map((at) => {
  return { name: `m${at}`, host: `10.0.0.${at}`, port: 1, devices: [2 * at, 2 * at + 1] };
});
const withoutFirst = (before: Ring, codes: Code[] = [], disks: DeviceDisks = new Map()) => {
  const after = reweigh({ ring: before, goal: before }, firstDead);
  return { before, after, codes, sites: { nodes, disks } };
};

test('a drain leaves three machines', () => {
  expect(findDrainObstacle(ring, firstDead)).toBeUndefined();
  expect(findDrainObstacle(ringOf(3), firstDead)).toContain('3 machines, and 2');
});

test.each(['zone', 'region'])('the last machine of a third %s stays', (domain) => {
  const three = ringOf(4, (at) => ({ [domain]: Math.min(at, 2) }));
  expect(findRetirementObstacle(withoutFirst(three))).toContain(`the loss of a ${domain}`);
});

test('an erasure code keeps its devices, and survives one more machine', () => {
  const obstacle = (k: number, m: number) => findRetirementObstacle(withoutFirst(ring, [{ k, m }]));
  expect(obstacle(4, 2)).toBeUndefined();
  expect(obstacle(6, 2)).toContain('needs 8 devices, and 6 would remain');
  expect(obstacle(3, 1)).toContain('3+1 would no longer survive the loss of a machine');
});

test('no file system becomes more than 85 % full', () => {
  const obstacle = (usedBytes: number, shared?: string) => {
    const living = [2, 3, 4, 5, 6, 7].map((id) => {
      const disk = { mountPoint: shared ?? String(id), drives: [] };
      return [
        id,
        { machine: `m${id >> 1}`, disk, usedBytes, freeBytes: 1000 - usedBytes },
      ] as const;
    });
    return findSpaceObstacle(withoutFirst(ring, [], new Map(living)));
  };
  expect(obstacle(600)).toBeUndefined();
  expect(obstacle(660)).toContain('d3 on m1 would receive 220 B');
  expect(obstacle(600, 'root')).toContain('d3, d4 on m1 would receive 400 B');
});

test('a dead replica moves before the others of its partition', () => {
  const before = ringOf(6);
  const after = reweigh({ ring: before, goal: before }, { ...firstDead, 2: 1, 3: 1, 4: 1, 5: 1 });
  const wave = nextWave(before, after, { partitionsMax: 64 });
  expect(wave?.rows.flatMap((row) => [...row]).filter((id) => id in firstDead)).toEqual([]);
});
