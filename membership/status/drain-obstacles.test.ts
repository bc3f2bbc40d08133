import { expect, test } from 'vitest';
import { buildClusterRing, nextWave, type RingDevice } from '#ring';
import {
  findCodeObstacle,
  findDispersionObstacle,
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
    overload: 0,
    minPartHours: 0,
    seed: 0,
    devices,
  });
}

const ring = ringOf(4);
const target = reweigh({ ring, goal: ring }, firstDead);

test('replicas stay in as many machines, zones and regions', () => {
  expect(findDispersionObstacle(ring, firstDead)).toBeUndefined();
  const crowded = {
    '3 machines, and 2': ringOf(3),
    '3 zones, and 2': ringOf(4, (at) => ({ zone: Math.min(at, 2) })),
    '2 regions, and 1': ringOf(4, (at) => ({ region: Math.min(at, 1) })),
  };
  for (const [why, one] of Object.entries(crowded))
    expect(findDispersionObstacle(one, firstDead)).toContain(why);
});

test('an erasure code keeps its devices, and survives one more machine', () => {
  const obstacle = (k: number, m: number) => findCodeObstacle({ ring, target, codes: [{ k, m }] });
  expect(obstacle(4, 2)).toBeUndefined();
  expect(obstacle(6, 2)).toContain('needs 8 devices, and 6 would remain');
  expect(obstacle(3, 1)).toContain('more than 1 fragments on one machine');
});

test('no file system becomes more than 85 % full', () => {
  const obstacle = (usedBytes: number, shared?: string) => {
    const living = [2, 3, 4, 5, 6, 7].map((id) => {
      const names = { name: `d${id + 1}`, node: `m${id >> 1}`, fileSystem: shared ?? String(id) };
      return [id, { ...names, usedBytes, freeBytes: 1000 - usedBytes }] as const;
    });
    return findSpaceObstacle({ ring, target, codes: [] }, new Map(living));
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
