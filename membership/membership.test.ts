import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import type { DeviceService, NodeClient } from '#wire';
import { Membership } from './membership.ts';

test('a new map becomes current only after all users of the old one have finished', async () => {
  const devices = [{ id: 0, region: 1, zone: 1, ip: '10.0.0.1', port: 1, device: 'd1', weight: 1 }];
  const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));
  const membership = new Membership({
    saveMap: () => undefined,
    local: new Map(),
    clock: new VirtualClock(),
    map: { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] },
    log: silentLogger,
    connect: () => {
      throw new Error('there are no nodes');
    },
  });
  const slow = Promise.withResolvers<void>();
  const began = Promise.withResolvers<void>();
  membership.followedBy([
    {
      follow: () => {
        began.resolve();
        return slow.promise;
      },
    },
  ]);
  const changed = membership.change((map) => map, new AbortController().signal);
  await began.promise;
  expect(membership.map.epoch).toBe(1);
  slow.resolve();
  await changed;
  expect(membership.map.epoch).toBe(2);
});

test('a node is taken for another if the map has its devices only on others', () => {
  const devices = [{ id: 0, region: 1, zone: 1, ip: 'a', port: 1, device: 'd1', weight: 1 }];
  const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));
  const nodes = ['a', 'b'].map((name, at) => ({ name, host: name, port: 1, devices: [at + 1] }));
  const verdicts: boolean[][] = [];
  new Membership({
    saveMap: () => undefined,
    local: new Map(),
    clock: new VirtualClock(),
    map: { clusterId: 'some-cluster', epoch: 1, ring, nodes },
    log: silentLogger,
    member: 'b',
    connect: (_node, _epoch, isOtherNode) => {
      verdicts.push([[1], [1, 2], [], [9], [2], [2, 9]].map(isOtherNode));
      return {} as NodeClient;
    },
  });
  expect(verdicts).toEqual([[false, false, false, false, true, true]]);
});

test('a local device is released when it leaves the ring, and not before it has joined', async () => {
  const ringOf = (...ids: number[]) => {
    const devices = ids.map((id) => ({
      id,
      region: 1,
      zone: 1,
      ip: 'a',
      port: 1,
      device: `d${id}`,
      weight: 1,
    }));
    return buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices })).ring;
  };
  const map = { clusterId: 'some-cluster', epoch: 1, ring: ringOf(0, 1), nodes: [] };
  const left: number[] = [];
  const membership = new Membership({
    ...{ map, saveMap: () => undefined, clock: new VirtualClock(), log: silentLogger },
    local: new Map([0, 1, 2].map((id) => [id, {} as DeviceService])),
    onLeft: (id) => left.push(id),
    connect: () => ({}) as NodeClient,
  });
  await membership.adopt({ ...map, epoch: 2, ring: ringOf(0) });
  await membership.adopt({ ...map, epoch: 3, ring: ringOf(0) });
  expect(left).toEqual([1]);
});

test('an accepted loss is remembered although release 0.5.0 drops it from a map', async () => {
  const devices = [{ id: 0, region: 1, zone: 1, ip: 'a', port: 1, device: 'd1', weight: 1 }];
  const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));
  const map = { clusterId: 'some-cluster', epoch: 7, ring, nodes: [] };
  const saved: unknown[] = [];
  const membership = new Membership({
    ...{ map, clock: new VirtualClock(), log: silentLogger },
    saveMap: ({ epoch, lossEpoch }) => void saved.push(`${epoch} ${lossEpoch}`),
    local: new Map(),
    connect: () => ({}) as NodeClient,
  });
  for (const one of [{ epoch: 6, lossEpoch: 5 }, { lossEpoch: 5 }, {}, { epoch: 8 }])
    await membership.adopt({ ...map, ...one });
  expect(saved).toEqual(['7 5', '8 5']);
});
