/** A ring change must move all data before it reports `done`, since operators then pull disks. */

import { expect, test } from 'vitest';
import { type Clock, silentLogger, systemClock, Undo } from '#common';
import type { RingChangeRequest } from '#membership/call-types';
import type { ChangeFile } from '#membership/folder/change-file';
import { Membership } from '#membership/membership';
import { RingChange } from '#membership/ring/ring-change';
import { targetOf } from '#membership/ring/ring-plan';
import { withoutAsking } from '#membership/status/survival';
import { buildRing, parseRingSpec } from '#ring';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';

const quickClock: Clock = {
  ...systemClock,
  sleep: (ms, signal) => systemClock.sleep(ms / 50, signal),
};

const code = { k: 4, m: 2 };

/** Changes a ring of nine zones under erasure-coded traffic, then drops the named devices. */
async function changed(world: ReplicatorFixture, wish: RingChangeRequest): Promise<void> {
  let file: ChangeFile | undefined;
  const devices = Array.from({ length: 9 }, (_, id) => ({
    id,
    region: 1,
    zone: id,
    ip: `10.0.0.${id}`,
    port: 1,
    device: `d${id + 1}`,
    weight: 1,
  }));
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas: 3, overload: 0, devices }));
  world.ring = ring;
  const [cluster, replicator] = [world.cluster(), world.replicator()];
  const membership = new Membership({
    map: { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] },
    saveMap: () => undefined,
    local: new Map(world.devices),
    clock: quickClock,
    log: silentLogger,
    connect: () => {
      throw new Error('there are no nodes');
    },
  });
  membership.followedBy([cluster, replicator]);
  const store = {
    load: () => file,
    save: (change: ChangeFile) => {
      file = change;
    },
  };
  const data = world.random.bytes(50_000);
  const put = async () => (await cluster.blobs.put([data], { code })).id;
  const check = async (id = '') =>
    expect((await cluster.blobs.read(id, 0, data.length)).equals(data)).toBe(true);
  const ids = await Promise.all(Array.from({ length: 40 }, put));
  const slow = await cluster.blobs.open({ code });
  await slow.append([data.subarray(0, 20_000)]);
  const change = new RingChange({
    store,
    membership,
    replicator,
    partitionsMax: 16,
    log: silentLogger,
  });
  change.begin(withoutAsking(targetOf(ring, wish)), 0);
  const opened = new Undo();
  change.start(opened);
  while (file?.state === 'running') {
    for (let times = 0; times < 5; times++) await check(ids[world.random.below(ids.length)]);
    if (world.random.below(4) === 0) ids.push(await put());
    await replicator.repairOnce();
    await replicator.rebuildOnce();
    // In-memory devices reply without yielding to timers.
    await systemClock.sleep(1);
  }
  await opened.run();
  // This write began before the change, and goes to devices that have left.
  await slow.append([data.subarray(20_000)]);
  ids.push((await slow.commit()).id);
  for (const name of [...wish.remove, ...Object.keys(wish.weights)])
    if (wish.weights[name] === undefined || wish.weights[name] === 0)
      world.away.add(Number(name.slice(1)) - 1);
  for (const id of ids) await check(id);
}

test('fragments have left the devices that are removed', async () => {
  await changed(new ReplicatorFixture({ devices: 9 }), { weights: {}, remove: ['d1', 'd4', 'd5'] });
});

test('fragments have left the devices that are drained', async () => {
  await changed(new ReplicatorFixture({ devices: 9 }), {
    weights: { d1: 0, d4: 0, d5: 0 },
    remove: [],
  });
});

test('fragments stay readable while new weights move them to other devices', async () => {
  await changed(new ReplicatorFixture({ devices: 9 }), {
    weights: { d1: 3, d2: 2, d9: 5 },
    remove: [],
  });
});
