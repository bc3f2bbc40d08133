/** Status and the guards between the refill of a disk and the rebuild of its fragments. */
import { expect, onTestFinished, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createReplicator, memoryCursors, replicatorSettings } from '#replicator';
import { buildRing, parseRingSpec } from '#ring';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';
import { deviceStatuses } from '../status/device-status.ts';
import { diskCalls } from './disk-calls.ts';
import { checkMayRemove, confirmDamage } from './loss-recovery.ts';

const devices = [0, 1, 2, 3, 4].map((id) => {
  return { id, zone: id, ip: '127.0.0.1', port: 1, device: `d${id + 1}`, weight: 1 };
});
const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 5, devices }));

function start(world: ReplicatorFixture) {
  const settings = { ...defaultsOf(replicatorSettings), enabled: false, settleMs: 0, restRatio: 0 };
  const replicator = createReplicator({
    memoryBudget: unlimitedMemory,
    ring,
    settings,
    devices: world.devices,
    cursors: memoryCursors(),
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  });
  // Enabled only now, so that no pass starts by itself.
  settings.enabled = true;
  onTestFinished(() => replicator.close());
  const membership = {
    clock: systemClock,
    map: { ring, nodes: [] },
    view: ring,
    devices: world.devices,
    nodeOf: () => undefined,
    mustLead: () => {},
  };
  const codes = () => replicator.status().fragments.codes;
  const parts = { membership, replicator, codes, policies: [] } as never;
  const request = { device: 'd2', action: 'replace', force: false } as const;
  return {
    replicator,
    isBehind: async () => (await deviceStatuses(parts)).get(0)?.catchingUp === true,
    replaceNext: () => diskCalls(parts)['disk-check'](request, () => {}),
    confirm: () => confirmDamage(parts),
    removeNext: () => checkMayRemove(parts, [1]),
    drainThird: () => checkMayRemove(parts, [2]),
  };
}

async function replaced({ isScanned = true, isCoded = true, code = { k: 4, m: 1 } } = {}) {
  const world = new ReplicatorFixture({ ring, devices: devices.length });
  const options = isCoded ? { code } : {};
  await world.cluster().blobs.put([Buffer.alloc(100_000)], options);
  const cloud = start(world);
  if (isScanned) await cloud.replicator.rebuildOnce();
  world.replace(0);
  return { world, ...cloud };
}

test.each([true, false])('a refill ends before the first scan (coded: %s)', async (isCoded) => {
  const { replicator, isBehind } = await replaced({ isScanned: false, isCoded });
  await replicator.repairOnce();
  expect(await isBehind()).toBe(true);
  await replicator.rebuildOnce();
  expect(await isBehind()).toBe(false);
});

test('a restart of a single machine does not allow the next replacement', async () => {
  const before = await replaced();
  await before.replicator.repairOnce();
  const { replicator, replaceNext, isBehind } = start(before.world);
  await expect(replaceNext()).rejects.toThrow(withCode('device-needed', '4+1'));
  expect(await isBehind()).toBe(true);
  await replicator.rebuildOnce();
  expect(await replaceNext()).toEqual({});
});

test('a new disk that is full does not allow the next replacement', async () => {
  const { world, replicator, replaceNext, isBehind } = await replaced();
  await replicator.repairOnce();
  const status = await world.memory(0).status();
  world.memory(0).status = async () => ({ ...status, state: 'full' });
  await expect(replaceNext()).rejects.toThrow(withCode('device-needed', '4+1'));
  expect(await isBehind()).toBe(true);
});

test('a disk that is down is not given up while the rebuild needs it', async () => {
  const { world, replicator, removeNext } = await replaced();
  await replicator.repairOnce();
  world.away.add(1);
  await expect(removeNext()).rejects.toThrow(withCode('device-needed', '4+1'));
  await replicator.rebuildOnce();
  await expect(removeNext()).rejects.toThrow(withCode('device-needed', '4+1'));
  world.away.clear();
  await replicator.rebuildOnce();
  world.away.add(1);
  await removeNext();
});

test('a refill that ends while the status is collected is not taken for complete', async () => {
  const { world, replicator, isBehind } = await replaced();
  const memory = world.memory(0);
  const status = memory.status.bind(memory);
  memory.status = async () => {
    memory.status = status;
    await replicator.repairOnce();
    return status();
  };
  expect(await isBehind()).toBe(true);
});

test('an object that cannot be rebuilt does not keep the disk behind', async () => {
  const { world, replicator, isBehind } = await replaced();
  for (const blob of await world.memory(1).listBlobs({ limit: 10 }))
    await world.memory(1).deleteBlob(blob);
  await replicator.repairOnce();
  await replicator.rebuildOnce();
  expect(await isBehind()).toBe(false);
});

test.each([
  { code: { k: 4, m: 1 }, down: [1] },
  { code: { k: 3, m: 2 }, down: [1, 2] },
])('after a restart, a disk that the rebuild needs is not given up ($code)', async (one) => {
  const { world, ...before } = await replaced(one);
  await before.replicator.repairOnce();
  for (const device of one.down) world.away.add(device);
  const { replicator, removeNext, replaceNext } = start(world);
  const refusal = withCode('device-needed', `${one.code.k}+${one.code.m}`);
  await expect(removeNext()).rejects.toThrow(refusal);
  await replicator.rebuildOnce();
  await expect(removeNext()).rejects.toThrow(refusal);
  await expect(replaceNext()).rejects.toThrow(withCode('device-needed'));
  world.away.clear();
  await replicator.rebuildOnce();
  for (const device of one.down) world.away.add(device);
  await start(world).removeNext();
});

test('a restart leaves a rebuilt disk healthy', async () => {
  const { world, ...before } = await replaced();
  await before.replicator.runOnce();
  await before.replicator.rebuildOnce();
  const { replaceNext, isBehind } = start(world);
  expect(await replaceNext()).toEqual({});
  expect(await isBehind()).toBe(false);
});

test('a pass does not vouch for a disk that was refilled again meanwhile', async () => {
  const { world, replicator, isBehind } = await replaced();
  await replicator.repairOnce();
  const memory = world.memory(1);
  const readBlob = memory.readBlob.bind(memory);
  memory.readBlob = async (...request) => {
    memory.readBlob = readBlob;
    world.memory(0).beginRefill();
    await replicator.repairOnce();
    return readBlob(...request);
  };
  await replicator.rebuildOnce();
  expect(await isBehind()).toBe(true);
  await replicator.rebuildOnce();
  expect(await isBehind()).toBe(false);
});

test('a removal counts a disk that was emptied while the codes were listed', async () => {
  const world = new ReplicatorFixture({ ring, devices: devices.length });
  await world.cluster().blobs.put([Buffer.alloc(100_000)], { code: { k: 4, m: 1 } });
  const { removeNext } = start(world);
  world.away.add(1);
  const memory = world.memory(2);
  const listBlobs = memory.listBlobs.bind(memory);
  memory.listBlobs = (...request) => {
    world.memory(0).beginRefill();
    return listBlobs(...request);
  };
  await expect(removeNext()).rejects.toThrow(withCode('device-needed', '4+1'));
});

test('a removal counts the codes on disks that the listing missed', async () => {
  const { world, ...before } = await replaced();
  await before.replicator.repairOnce();
  for (const device of [1, 2, 3, 4]) world.away.add(device);
  const { replicator, removeNext } = start(world);
  const { learnCodes } = replicator;
  replicator.learnCodes = async (devices) => {
    const missed = await learnCodes(devices);
    for (const device of [2, 3, 4]) world.away.delete(device);
    return missed;
  };
  await expect(removeNext()).rejects.toThrow(withCode('device-needed'));
});

test.each(['removeNext', 'replaceNext'] as const)(
  'a pass without a quorum does not vouch for the codes (%s)',
  async (action) => {
    const { world, ...before } = await replaced();
    await before.replicator.repairOnce();
    for (const device of [1, 2, 3, 4]) world.away.add(device);
    const cloud = start(world);
    await cloud.replicator.rebuildOnce();
    for (const device of [2, 3, 4]) world.away.delete(device);
    await expect(cloud[action]()).rejects.toThrow(withCode('device-needed', '4+1'));
  },
);

test('a recovery keeps a disk that answered only before its listing', async () => {
  const world = new ReplicatorFixture({ ring, devices: devices.length });
  const { replicator, confirm } = start(world);
  for (const device of [0, 1]) world.away.add(device);
  const { learnCodes } = replicator;
  let hasReturned = false;
  replicator.learnCodes = async (unlisted) => {
    if (unlisted.length === 0 && !hasReturned) hasReturned = world.away.delete(1);
    if (unlisted.includes(1)) world.away.add(1);
    return learnCodes(unlisted);
  };
  expect([...(await confirm()).away]).toEqual([0]);
}, 20_000);

test.each([
  ['removeNext', [2, 3, 4], 'devices-not-listed'],
  ['replaceNext', [2, 3, 4], 'devices-not-listed'],
  ['replaceNext', [2], 'device-needed'],
] as const)('%s is refused when disks %j miss only the listing', async (action, silent, code) => {
  const { world, ...before } = await replaced();
  await before.replicator.repairOnce();
  world.away.add(1);
  const cloud = start(world);
  const { learnCodes } = cloud.replicator;
  cloud.replicator.learnCodes = async (unlisted) => {
    for (const device of silent) world.away.add(device);
    const missed = await learnCodes(unlisted);
    for (const device of silent) world.away.delete(device);
    return missed;
  };
  await expect(cloud[action]()).rejects.toThrow(withCode(code));
});

test('disks that cannot be listed do not block a drain', async () => {
  const world = new ReplicatorFixture({ ring, devices: devices.length });
  world.away.add(1);
  for (const device of [2, 3])
    world.memory(device).listBlobs = async () => {
      throw new Failure('unreachable', 'node-unreachable', 'The listing failed');
    };
  await expect(start(world).drainThird()).resolves.toBeUndefined();
});
