import { expect, test } from 'vitest';
import { silentLogger, systemClock, Undo } from '#common';
import { withCode } from '#common/testing/failures';
import type { Replicator } from '#replicator';
import { buildRing, nextWave, parseRingSpec, type Ring } from '#ring';
import type { NodeClient } from '#wire';
import type { ClusterMap } from '../cluster-map.ts';
import { Membership } from '../membership.ts';
import { withoutAsking } from '../status/survival.ts';
import { RingChange } from './ring-change.ts';

const ringOf = (weights: readonly number[], old?: Ring) => {
  const devices = weights.map((weight, id) => ({
    id,
    region: 1,
    zone: id + 1,
    ip: '127.0.0.1',
    port: 1 + id,
    device: `d${id + 1}`,
    weight,
  }));
  return buildRing(parseRingSpec({ part_power: 4, replicas: 3, overload: 0, devices }), old).ring;
};

test.each([true, false])(
  'a following API node adopts each map that it receives, and issues none (follower from the start: %s)',
  async (isFollower) => {
    const ring = ringOf([1, 1, 1, 1, 0]);
    const target = ringOf([1, 1, 1, 1, 1], ring);
    const next = nextWave(ring, target, { partitionsMax: 64 });
    if (next === undefined) throw new Error('nothing moves');
    const nodes = ring.devices.flatMap((device) =>
      device === undefined
        ? []
        : [{ name: `n${device.id}`, host: device.ip, port: device.port, devices: [device.id] }],
    );
    const map: ClusterMap = { clusterId: 'some-cluster', epoch: 1, ring, nodes };
    const node: Partial<NodeClient> = {
      device: () => ({}) as ReturnType<NodeClient['device']>,
      announce: async () => undefined,
      controlTransport: 'framed',
      close: async () => undefined,
    };
    const membership = new Membership({
      map,
      saveMap: () => undefined,
      local: new Map(),
      clock: systemClock,
      log: silentLogger,
      connect: () => node as NodeClient,
      isFollower,
    });
    membership.followedBy([{ follow: async () => undefined }]);
    // Storage nodes connect only to the controller.
    membership.publishTo([{ publish: async () => new Set<string>() }]);
    const settled: Partial<Replicator> = {
      status: () =>
        ({
          movedBytes: 0,
          moves: { settled: 3, partitions: 3 },
          fragments: { settled: true },
        }) as ReturnType<Replicator['status']>,
      bringFences: async () => undefined,
    };
    const opened = new Undo();
    const change = new RingChange({
      store: { load: () => undefined, save: () => undefined },
      membership,
      replicator: settled as Replicator,
      partitionsMax: 64,
      log: silentLogger,
    });
    change.start(opened);
    await membership.adopt({ ...map, epoch: 2, next });
    // The follower's replicator reports the wave as settled before the controller's does.
    await systemClock.sleep(300);
    await membership.adopt({ ...map, epoch: 3, ring: next });
    expect(membership.map.epoch).toBe(3);
    expect(() => change.begin(withoutAsking(target), 0)).toThrow(withCode('not-the-controller'));
    await expect(membership.change((one) => one, new AbortController().signal)).rejects.toThrow(
      withCode('not-the-controller'),
    );
    await opened.run();
  },
);
