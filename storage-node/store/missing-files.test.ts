/** Files that are missing or inconsistent with the log, after a deletion or a crash. */
import { pino } from 'pino';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  joinPath,
  MemoryDisk,
  noObservers,
  readWhole,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 32 * 1024,
  logAheadBytes: 8192,
  ownFileBytesMin: 20_000,
  reserveBytes: 0,
};
const key = { id: 'a'.repeat(32), hash: 5 };
const content = seededRandom(1).bytes(50_000);

class World {
  readonly disk = new MemoryDisk();
  readonly index = new MemoryIndex();
  readonly clock = new VirtualClock();

  open(log = silentLogger): Promise<DeviceStore> {
    return openDevice({
      folder: '/device',
      settings,
      disk: this.disk,
      index: this.index,
      hasPeers: true,
      random: seededRandom(7),
      clock: this.clock,
      log,
      observers: noObservers,
      metrics: createMetrics(),
    });
  }

  async files(folder: string): Promise<string[]> {
    const found: string[] = [];
    for (const { name, isDirectory } of await this.disk.list(folder)) {
      const path = joinPath(folder, name);
      found.push(...(isDirectory ? await this.files(path) : [path]));
    }
    return found;
  }
}

async function withoutBlobFiles(): Promise<DeviceStore> {
  const world = new World();
  const device = await world.open();
  await device.putBlob(key, [content], {});
  await device.close();
  for (const path of await world.files('/device/blobs')) await world.disk.remove(path);
  return world.open();
}

async function expectWhole(device: DeviceStore): Promise<void> {
  expect((await device.readBlob(key, 0, 100_000)).equals(content)).toBe(true);
  expect((await device.status()).quarantined).toBe(0);
  await device.close();
}

test.each([
  ['a reader', (device: DeviceStore) => device.readBlob(key, 0, 10)],
  ['who asks for nothing of it', (device: DeviceStore) => device.readBlob(key, 0, 0)],
])('a blob without its file is corrupt for %s, and can be stored again', async (_, read) => {
  const device = await withoutBlobFiles();
  await expect(read(device)).rejects.toMatchObject({ kind: 'corrupt', code: 'blob-corrupt' });
  const { quarantined } = await device.survey({ what: 'quarantined', limit: 10 });
  expect(quarantined).toEqual([{ blob: key }]);
  await device.putBlob(key, [content], {});
  await expectWhole(device);
});

test('a failure to record a quarantine is logged, and the read still fails as corrupt', async () => {
  const logged: { msg: string }[] = [];
  const world = new World();
  const before = await world.open();
  await before.putBlob(key, [content], {});
  await before.close();
  for (const path of await world.files('/device/blobs')) await world.disk.remove(path);
  const device = await world.open(
    pino({}, { write: (line) => void logged.push(JSON.parse(line)) }),
  );
  // A batch that the index has rejected makes all later changes fail.
  world.index.faults.apply = new Failure('unreachable', 'disk-error', 'injected');
  await device.raiseFence({ scope: 'any', epoch: 1 });
  await world.clock.advance(2 * settings.upkeepIdleMs);
  await expect(device.readBlob(key, 0, 10)).rejects.toMatchObject({ code: 'blob-corrupt' });
  await world.clock.advance(1);
  expect(logged.map(({ msg }) => msg)).toContain('could not quarantine a corrupt blob');
  world.index.faults.apply = undefined;
  await device.close();
});

test('the scrub detects a blob without its file', async () => {
  const device = await withoutBlobFiles();
  const found = await device.survey({ what: 'scrub', after: 'b', bytesMax: 1e6 });
  expect(found).toMatchObject({ records: 1, bad: 1 });
  await device.close();
});

test('the scrub resumes from a cursor that was saved for a replaced disk', async () => {
  const device = await new World().open();
  await device.putBlob(key, [content], {});
  const whole = await device.survey({ what: 'scrub', bytesMax: 1e6 });
  expect(whole).toMatchObject({ records: 1, next: 'l2' });
  expect(await device.survey({ what: 'scrub', after: 'l1/30000', bytesMax: 1e6 })).toEqual(whole);
  await expectWhole(device);
});

test('a repeated write restores a blob whose file is missing', async () => {
  const device = await withoutBlobFiles();
  await device.putBlob(key, [content], {});
  await expectWhole(device);
});

/** The record reached the log, but its sync failed, so the write was rejected. */
async function refusedBlob(): Promise<{ world: World; device: DeviceStore }> {
  const world = new World();
  const device = await world.open();
  // Creates the log file before the fault is injected.
  await device.raiseFence({ scope: 'any', epoch: 1 });
  world.disk.faults.before = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log'))
      throw new Failure('unreachable', 'disk-error', 'injected');
  };
  await expect(device.putBlob(key, [content], {})).rejects.toMatchObject({ code: 'disk-error' });
  return { world, device };
}

test('a rejected blob that recovery finds in the log is complete', async () => {
  const { world, device } = await refusedBlob();
  world.disk.faults.before = () => {
    throw new Error('the process has ended');
  };
  await device.close();
  world.disk.faults.before = () => {};
  const next = await world.open();
  expect((await next.readBlob(key, 0, 100_000)).equals(content)).toBe(true);
  await next.putBlob(key, [content], {});
  await expectWhole(next);
});

test('the file of a rejected blob is removed once the log is truncated', async () => {
  const { world, device } = await refusedBlob();
  const files = await world.files('/device/blobs');
  world.disk.faults.before = () => {};
  await world.clock.advance(2000);
  await device.raiseFence({ scope: 'any', epoch: 2 });
  expect((await world.files('/device/blobs')).length).toBe(files.length - 1);
  await device.putBlob(key, [content], {});
  await expectWhole(device);
});

async function putSmall(device: DeviceStore, at: number, bytes: number): Promise<void> {
  const small = { id: String(at).padStart(32, '0'), hash: at };
  await device.putBlob(small, [seededRandom(at).bytes(bytes)], {});
}

test('a log file that is sealed after the disk was full ends with its last record', async () => {
  const world = new World();
  const device = await world.open();
  for (let at = 0; at < 25; at++) {
    // The next record fits, but not the whole zero-fill after it.
    const { totalBytes, freeBytes } = await world.disk.space();
    world.disk.faults.capacityBytes = totalBytes - freeBytes + 4096 + 700;
    await putSmall(device, at, 500);
  }
  delete world.disk.faults.capacityBytes;
  // Too long for the rest of the file.
  await putSmall(device, 25, 19_900);
  await device.close();
  const [first = '', second] = await world.files('/device/log');
  expect(second).toBeDefined();
  const bytes = await readWhole(world.disk, first, 1e6);
  expect(bytes.subarray(-16).some((byte) => byte !== 0)).toBe(true);
});

test('trailing zeroes that earlier versions left in a sealed log file are not data loss', async () => {
  const world = new World();
  let device = await world.open();
  for (let at = 0; at < 30; at++) await putSmall(device, at, 3000);
  await device.close();
  const [first = ''] = await world.files('/device/log');
  const file = await world.disk.open(first, 'write');
  await file.write([Buffer.alloc(5000)], await file.size());
  await file.close();
  await world.index.wipe();
  device = await world.open();
  expect((await device.status()).refilling).toBeUndefined();
  expect((await device.readBlob({ id: '0'.repeat(32), hash: 0 }, 0, 1e5)).length).toBe(3000);
  await device.close();
});
