import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { planRing, targetOf } from './ring-plan.ts';

/** The first machine has `first` devices, and the others two each. */
function ringOf(first: number) {
  const zones = [...Array.from({ length: first }, () => 1), 2, 2, 3, 3];
  const devices = zones.map((zone, id) => ({
    id,
    region: 1,
    zone,
    ip: `10.0.0.${zone}`,
    port: 8090,
    device: `d${id + 1}`,
    weight: 100,
  }));
  const spec = parseRingSpec({ part_power: 6, replicas: 3, overload: 0, devices });
  return { ring: buildRing(spec).ring, nodeOf: (id: number) => `machine ${zones[id]}` };
}

async function neededOf(first: number, remove: string[] = []) {
  const { ring, nodeOf } = ringOf(first);
  const target = targetOf(ring, { weights: {}, remove });
  const replicator = {
    measure: async () => new Map<number, number>(),
    status: () => ({ fragments: { codes: [] } }) as never,
  };
  const parts = { ring, target, replicator, nodeOf, unhealthy: new Map() };
  return (await planRing({ ...parts, partitionsMax: 100, bytesPerSecond: 1 })).exposure.needed;
}

test('a plan names the machines that will hold a majority of some partition', async () => {
  expect(await neededOf(2)).toEqual([]);
  expect(await neededOf(1)).toEqual([]);
  const needed = await neededOf(1, ['d1']);
  expect(needed.map(({ node }) => node).sort()).toEqual(['machine 2', 'machine 3']);
  for (const { partitions } of needed) expect(partitions).toBeGreaterThan(5);
});

test('members keep one replica in each of three racks when a disk is removed', () => {
  const devices = Array.from({ length: 12 }, (_, id) => {
    const place = { region: 1, zone: id >> 2, ip: `10.0.0.${id >> 1}`, port: 8090 };
    return { id, ...place, device: `d${id + 1}`, weight: 100 };
  });
  const { ring } = buildRing(parseRingSpec({ part_power: 6, replicas: 3, overload: 0, devices }));
  const target = targetOf(ring, { weights: {}, remove: ['d3'] }, { majorityOn: '10.0.0.0:8090' });
  for (let partition = 0; partition < target.partitionCount; partition++)
    expect(new Set(target.primaries(partition).map(({ zone }) => zone)).size).toBe(3);
});

test.each([1, 2, 3])('drained devices keep no replica, on %i machines', (machines) => {
  const devices = Array.from({ length: 6 }, (_, id) => {
    const place = { zone: id, ip: `10.0.0.${id % machines}`, port: 8090 };
    return { id, ...place, device: `d${id + 1}`, weight: 100 };
  });
  const { ring } = buildRing(parseRingSpec({ part_power: 6, replicas: 3, devices }));
  const { rows } = targetOf(ring, { weights: { d1: 0, d2: 0, d4: 0 }, remove: [] });
  expect(new Set(rows.flatMap((row) => [...row]))).toEqual(new Set([2, 4, 5]));
});
