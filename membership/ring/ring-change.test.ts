import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { noObservers, silentLogger, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import type { Replicator } from '#replicator';
import { buildRing, nextWave, parseRingSpec, type Ring } from '#ring';
import type { NodeClient } from '#wire';
import type { ClusterMap } from '../cluster-map.ts';
import type { ChangeFile } from '../folder/change-file.ts';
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
    const opened = new AsyncDisposableStack();
    const change = new RingChange({
      store: { load: () => undefined, save: () => undefined },
      membership,
      replicator: settled as Replicator,
      partitionsMax: 64,
      log: silentLogger,
      observers: noObservers,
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
    await opened.disposeAsync();
  },
);

/** The removal of the drained device d4, which has stopped in one of the waits of its last step. */
async function removalWaitingFor(wait: 'release' | 'device' | 'map' | 'nodes') {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const pass = async (place: typeof wait) => {
    if (place !== wait) return;
    reached.resolve();
    await released.promise;
  };
  const ring = ringOf([1, 1, 1, 0]);
  const membership = new Membership({
    map: { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] },
    saveMap: () => pass('map'),
    local: new Map(),
    clock: systemClock,
    log: silentLogger,
    connect: () => ({}) as NodeClient,
  });
  const publish = async ({ epoch }: ClusterMap) => {
    if (epoch > 1) await pass('nodes');
    return new Set<string>();
  };
  membership.publishTo([{ publish }]);
  const replicator: Partial<Replicator> = {
    status: () => ({ movedBytes: 0, movesWaitFor: [] }) as never,
    releaseMoved: () => pass('release'),
    holds: () => pass('device').then(() => false),
  };
  let file: ChangeFile | undefined;
  const open = () =>
    new RingChange({
      store: { load: () => file, save: (next) => (file = next) },
      membership,
      replicator: replicator as Replicator,
      partitionsMax: 64,
      log: silentLogger,
      observers: noObservers,
    });
  const change = open();
  change.begin(withoutAsking(ringOf([1, 1, 1], ring)), 0);
  change.start(new AsyncDisposableStack());
  onTestFinished(() => {
    released.resolve();
    return change.stop();
  });
  await reached.promise;
  const outcome = async () => {
    released.resolve();
    // The rest of the step needs no timer.
    await setImmediate();
    await until(() => !['running', 'undoing'].includes(change.progress().state));
    await change.stop();
    return [change.progress().state, membership.map.ring.devices[3]?.device];
  };
  return { change, open, outcome };
}

test.each([
  ['undo', 'undone', 'd4'],
  ['pause', 'paused', 'd4'],
  ['resume', 'done', undefined],
] as const)('%s is obeyed while a drained device is examined', async (call, ...expected) => {
  const { change, outcome } = await removalWaitingFor('device');
  change[call]();
  expect(await outcome()).toEqual(expected);
});

test('the progress names the pass that deletes the old copies, while it runs', async () => {
  const { change, outcome } = await removalWaitingFor('release');
  expect(change.progress().pass).toBe('old-copies');
  await outcome();
  expect(change.progress().pass).toBeUndefined();
});

test.each(['undo', 'pause'] as const)('%s is refused while the last map is saved', async (call) => {
  const { change, outcome } = await removalWaitingFor('map');
  expect(() => change[call]()).toThrow(withCode('ring-change-ending'));
  expect(await outcome()).toEqual(['done', undefined]);
});

test('the next controller does not undo a change whose device has left the ring', async () => {
  const { open } = await removalWaitingFor('nodes');
  expect(() => open().undo()).toThrow(withCode('ring-change-ending'));
});
