/** Startup of a device whose stores are new, lost or cannot be created. */
import { describe, expect, test } from 'vitest';
import { Failure, readWhole, replaceWhole, seededRandom } from '#common';
import { blobIdInSlice, type DeviceService, partitionInSlice, purgeFenceScope } from '#wire';
import { at, blobOf, patterned, refuses, writeOf } from '../../wire/testing/requests.ts';
import { loseFolder } from '../testing/lose-folder.ts';
import type { WorkersOptions } from '../testing/open-workers.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import { findSliceMap } from './slice-map.ts';

const mapPath = '/device/slices.json';
const keyIn = (slice: number) => ({
  table: 'object',
  partition: partitionInSlice('c', slice),
  sort: 'a',
  hash: 7,
});
const write = (device: DeviceService, slice: number, version = at(5)) =>
  device.acceptRow(writeOf('a', version, { key: keyIn(slice) }));
const read = async (device: DeviceService, slice: number) =>
  (await device.readRow(keyIn(slice), { body: false }))?.version;
/** A device that is being refilled refuses rows with old versions. */
const putBlob = (device: DeviceService, slice: number) =>
  device.putBlob({ id: blobIdInSlice(blobOf('1').id, slice), hash: 1 }, [patterned(9, 1)], {});
const isRefilling = (work: Promise<unknown>) =>
  expect(work).rejects.toMatchObject({ code: 'device-refilling' });

const fullAt = (prefix: string) => (_operation: string, path: string) => {
  if (path.startsWith(prefix)) throw new Failure('busy', 'disk-full', 'The disk is full');
};

/** The device as the last worker sees it. */
async function open(world: SimulatedDevice, workers: number, more: Partial<WorkersOptions> = {}) {
  const { views, close } = await world.openWorkers(seededRandom(1), workers, more);
  return { ...(views.at(-1) ?? expect.unreachable()), close };
}

/** Returns a closed device with a row in each of the slices. */
async function worldWith(workers: number, slices: readonly number[]): Promise<SimulatedDevice> {
  const world = new SimulatedDevice();
  const device = await open(world, workers);
  for (const slice of slices) await write(device, slice);
  await device.close();
  return world;
}

const formatOf = async ({ disk }: SimulatedDevice): Promise<unknown> =>
  JSON.parse((await readWhole(disk, '/device/device.json', 1000)).toString()).format;
const storesOf = async ({ disk }: SimulatedDevice) =>
  (await findSliceMap(disk, '/device'))?.slice(0, 7);

describe('slices.json', () => {
  test.each([1, 28])('does not exist while %i workers write to slice 0', async (workers) => {
    const world = await worldWith(workers, [0]);
    expect([await storesOf(world), await formatOf(world)]).toEqual([undefined, 1]);
  });

  test('keeps a slice in the store where it was first written', async () => {
    const world = await worldWith(2, [3, 4]);
    const device = await open(world, 7);
    for (const slice of [2, 3, 4, 13]) await write(device, slice);
    expect(await storesOf(world)).toEqual([0, 1, 2, 1, 0, undefined, 6]);
    expect([await read(device, 3), await read(device, 4)]).toEqual([at(5), at(5)]);
  });

  test.each([1, 4])('is reported as lost after a run with %i workers', async (workers) => {
    const world = await worldWith(workers, [2]);
    await world.disk.remove(mapPath);
    await refuses(open(world, 4), 'corrupt', 'device-file-corrupt');
  });

  test('is rejected if any byte is changed or it is truncated', async () => {
    const { disk } = await worldWith(4, [5]);
    const good = await readWhole(disk, mapPath, 1000);
    for (const [at, byte] of good.entries())
      for (const bad of [good.with(at, byte ^ 1), good.subarray(0, at)]) {
        await replaceWhole(disk, mapPath, bad);
        await refuses(findSliceMap(disk, '/device'), 'corrupt', 'device-file-corrupt');
      }
  });

  test('stops the device if it is corrupt', async () => {
    const world = await worldWith(4, [1]);
    await replaceWhole(world.disk, mapPath, Buffer.alloc(200));
    await refuses(open(world, 4), 'corrupt', 'device-file-corrupt');
  });

  test('survives a power loss although its writer was killed before the sync', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const killed = await worldWith(2, []);
      const dying = await open(killed, 2);
      killed.disk.faults.before = (operation, path) => {
        if (operation !== 'syncDirectory' || path !== '/device') return;
        killed.kill();
        throw new Error('killed');
      };
      await expect(write(dying, 3)).rejects.toThrow('killed');
      const world = killed.next();
      await write(await open(world, 2), 3);
      world.crash(seededRandom(seed));
      expect(await read(await open(world.next(), 4), 3)).toEqual(at(5));
    }
  });

  test('raises the format concurrently with the first row epoch', async () => {
    const world = new SimulatedDevice();
    const device = await open(world, 1);
    const stalled = Promise.withResolvers<void>();
    world.disk.faults.syncing = () => stalled.promise;
    const writes = [write(device, 1), write(device, 0, { ...at(5), epoch: 1 })];
    await new Promise(setImmediate);
    stalled.resolve();
    await Promise.all(writes);
    expect(await formatOf(world)).toBe(3);
  });

  test('is not written after the device is closed', async () => {
    const world = new SimulatedDevice();
    const device = await open(world, 2);
    await device.close();
    await refuses(write(device, 3), 'closed', 'device-closed');
    expect((await storesOf(world))?.[3]).toBeUndefined();
  });

  test('fails the write if it cannot be updated, and the write can be retried', async () => {
    const world = new SimulatedDevice();
    const device = await open(world, 4);
    world.disk.faults.before = fullAt(mapPath);
    await refuses(write(device, 5), 'busy', 'device-full');
    expect(await read(device, 5)).toBeUndefined();
    world.calm();
    await write(device, 5);
    expect((await storesOf(world))?.[5]).toBe(1);
  });
});

describe('new stores', () => {
  test('inherit all earlier fences, even more than a page of them', async () => {
    const world = new SimulatedDevice();
    const before = await open(world, 1);
    const fences = Array.from({ length: 1001 }, (_, at) => ({ scope: `v${at}`, epoch: 3 }));
    await Promise.all(fences.map((fence) => before.raiseFence(fence)));
    await before.raiseFence({ scope: purgeFenceScope, epoch: 5 });
    await before.close();
    const device = await open(world, 4);
    for (const slice of [1, 2, 3, 5]) {
      for (const scope of ['v0', 'v999']) {
        const blob = { id: blobIdInSlice(blobOf('1').id, slice), hash: 1 };
        await refuses(device.putBlob(blob, [], { fence: { scope, epoch: 2 } }), 'denied', 'fenced');
      }
      expect(await write(device, slice)).toMatchObject({ outcome: 'superseded' });
    }
  });

  test('of a replaced disk serve no reads until it is refilled, with any number of workers', async () => {
    const world = new SimulatedDevice();
    await (await open(world, 2, { replaced: true })).close();
    const device = await open(world, 4);
    await putBlob(device, 7);
    for (const slice of [0, 1, 3, 9]) await isRefilling(read(device, slice));
    await device.survey({ what: 'refilled' });
    await device.close();
    const refilled = await open(world, 7);
    for (const slice of [0, 1, 3, 6, 9]) expect(await read(refilled, slice)).toBeUndefined();
  });

  test("end their refill when the operator deletes the device's marker", async () => {
    const world = new SimulatedDevice();
    const replaced = await open(world, 4, { replaced: true });
    await putBlob(replaced, 1);
    await replaced.close();
    await world.disk.remove('/device/refilling');
    expect(await (await open(world, 4)).status()).not.toHaveProperty('refilling');
  });

  test('that an earlier start left unrecorded are refilled with the device', async () => {
    const world = new SimulatedDevice();
    world.disk.faults.before = fullAt(mapPath);
    const before = await open(world, 2);
    await refuses(write(before, 1), 'busy', 'device-full');
    await before.close();
    world.calm();
    await loseFolder(world.disk, '/device/log');
    const device = await open(world, 2, { replaced: true });
    await putBlob(device, 1);
    await isRefilling(read(device, 1));
  });

  test('that cannot be created leave their slice to the first store', async () => {
    const world = await worldWith(1, [0]);
    world.disk.faults.before = fullAt('/device/stores/1/log');
    const full = await open(world, 4);
    await write(full, 1);
    world.calm();
    await full.raiseFence({ scope: 'v', epoch: 3 });
    await full.close();
    const device = await open(world, 4);
    await write(device, 2);
    expect((await storesOf(world))?.slice(0, 3)).toEqual([0, 0, 2]);
    expect(await read(device, 1)).toEqual(at(5));
    const stale = { ...keyIn(2), fence: { scope: 'v', epoch: 2 } };
    await refuses(device.readRow(stale, { body: false }), 'denied', 'row-fenced');
  });
});

describe('a lost store', () => {
  test('is refilled while the others serve, and leaves a gap in the feed', async () => {
    const world = await worldWith(4, [1, 2, 6]);
    const feedOf = async (device: DeviceService, after: string, newId: string) =>
      (await device.survey({ what: 'feed', after, trim: '', newId, limit: 9 })).feed;
    const before = await open(world, 4);
    const cursor = (await feedOf(before, '', 'a1'))?.cursor ?? '';
    await before.close();
    await world.loseStore(2);
    const device = await open(world, 1);
    expect(await device.status()).toMatchObject({ refilling: true, rows: 1 });
    expect(await read(device, 1)).toEqual(at(5));
    for (const slice of [2, 6]) await isRefilling(read(device, slice));
    await isRefilling(feedOf(device, cursor, 'b2'));
    await device.survey({ what: 'refilled' });
    expect(await device.status()).not.toHaveProperty('refilling');
    expect(await feedOf(device, cursor, 'b2')).toMatchObject({ hasGap: true });
  });

  test('without other replicas stops the device until its folder is back', async () => {
    const world = await worldWith(4, [1, 2]);
    await world.loseStore(2);
    await refuses(open(world, 4, { hasPeers: false }), 'corrupt', 'log-missing');
    await world.disk.makeDirectory('/device/stores/2');
    const device = await open(world, 4, { hasPeers: false });
    expect([await read(device, 1), await read(device, 2)]).toEqual([at(5), undefined]);
  });

  test('accepts no write once its folder is deleted from a running device', async () => {
    const world = await worldWith(4, [1, 2]);
    const device = await open(world, 4);
    await world.loseStore(2);
    await refuses(write(device, 2, at(6)), 'unreachable', 'device-files-lost');
    await refuses(device.status(), 'unreachable', 'device-files-lost');
  });

  test("cannot be replaced by another store's folder", async () => {
    const world = await worldWith(4, [1, 2]);
    const other = await readWhole(world.disk, '/device/stores/1/device.json', 1000);
    await replaceWhole(world.disk, '/device/stores/2/device.json', other);
    await refuses(open(world, 4), 'conflict', 'older-disk');
  });
});

describe('a blob of an earlier release whose ID names a slice', () => {
  const key = { id: blobIdInSlice('a'.repeat(32), 1), hash: 3 };
  const content = patterned(100, 1);
  const openWithIt = async () => {
    const world = new SimulatedDevice();
    const old = await world.open(seededRandom(1));
    await old.putBlob(key, [content], {});
    await old.close();
    return await open(world, 4);
  };

  test('is read, listed and deleted', async () => {
    const device = await openWithIt();
    expect(await device.readBlob(key, 0, 100)).toEqual(content);
    expect([await device.statBlob(key)]).toMatchObject(await device.listBlobs({ limit: 9 }));
    await device.deleteBlob(key);
    expect([await device.statBlob(key), await device.listBlobs({ limit: 9 })]).toEqual([
      undefined,
      [],
    ]);
  });

  test('is listed once after it was written again, and reclaim removes both copies', async () => {
    const device = await openWithIt();
    await device.putBlob(key, [content], {});
    for (const left of [1, 1, 0]) {
      expect(await device.listBlobs({ limit: 9 })).toHaveLength(left);
      await device.deleteBlob(key);
    }
  });
});
