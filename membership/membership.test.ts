import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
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
