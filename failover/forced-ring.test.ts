import { expect, test } from 'vitest';
import { buildRing } from '#ring';
import { forceRing } from './forced-ring.ts';

/** Two devices on each machine; the first `lost` machines are lost. */
function force(machines: number, lost: number) {
  const devices = Array.from({ length: 2 * machines }, (_, id) => {
    const [zone, ip] = [id >> 1, `10.0.0.${id >> 1}`];
    return {
      id,
      zone,
      ip,
      region: 1,
      port: 1,
      replicationIp: ip,
      replicationPort: 1,
      device: `d${id + 1}`,
      weight: 1,
      meta: '',
    };
  });
  const { ring } = buildRing({
    partPower: 6,
    replicas: 3,
    overload: 0,
    minPartHours: 0,
    seed: 0,
    devices,
  });
  const gone = new Set(devices.slice(0, 2 * lost).map(({ id }) => id));
  const { map, losses } = forceRing({ clusterId: 'cluster1', epoch: 1, ring, nodes: [] }, gone);
  return { before: ring, after: map.ring, gone, losses };
}

test.each([
  [3, 2, 1],
  [5, 3, 2],
  [5, 4, 1],
])(
  'of %i machines %i are lost: %i replicas, which include the surviving ones',
  (machines, lost, replicas) => {
    const { before, after, gone, losses } = force(machines, lost);
    let empty = 0;
    for (let partition = 0; partition < 64; partition++) {
      const left = before.primaries(partition).filter(({ id }) => !gone.has(id));
      const owners = after.primaries(partition);
      expect(owners.filter(({ id }) => !gone.has(id))).toHaveLength(replicas);
      expect(owners).toEqual(expect.arrayContaining(left));
      if (left.length === 0) empty++;
    }
    expect(losses.join().includes(`data in ${empty} of 64`)).toBe(empty > 0);
  },
);

test('a ring that still has its quorums is left to an ordinary ring change', () => {
  const { before, after, losses } = force(3, 1);
  expect([after, losses]).toEqual([before, []]);
});
