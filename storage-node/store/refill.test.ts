import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
} from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const key = { table: 't', partition: 'p', sort: 's', hash: 1 };
const blob = { id: 'ab'.repeat(16), hash: 1 };
const empty = Buffer.alloc(0);

function open(disk: MemoryDisk, index: MemoryIndex, replaced: boolean): Promise<DeviceStore> {
  const settings = { ...defaultsOf(storageNodeSettings), reserveBytes: 0 };
  const around = {
    settings,
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  };
  return openDevice({ ...around, folder: '/d', disk, index, replaced, random: seededRandom(1) });
}

const refused = { kind: 'busy', code: 'device-refilling' };

test('a replacement device accepts writes and serves no reads until it is refilled', async () => {
  const disk = new MemoryDisk();
  const index = new MemoryIndex();
  const first = await open(disk, index, true);
  const version = { timeUs: systemClock.nowUs(), coordinator: 1 };
  const write = { key, version, deleted: false, meta: empty };
  const taken = await first.acceptRow({ ...write, bytes: 0, body: empty });
  expect(taken).toEqual({ outcome: 'ok', previous: undefined, refilling: true });
  await first.close();
  // The marker survives a restart, and is not recreated once it is deleted.
  const device = await open(disk, index, true);
  expect((await device.status()).refilling).toBe(true);
  await expect(device.readRow(key, { body: false })).rejects.toMatchObject(refused);
  await expect(device.scanRows({ ...key, limit: 1 })).rejects.toMatchObject(refused);
  await expect(device.aggregate('t', 'p', 1)).rejects.toMatchObject(refused);
  await expect(device.prepareRow(key, { timeUs: 2, coordinator: 1 })).rejects.toMatchObject(
    refused,
  );
  await expect(device.readBlob(blob, 0, 1)).rejects.toMatchObject(refused);
  await expect(device.statBlob(blob)).rejects.toMatchObject(refused);
  const fence = { scope: 'v', epoch: 1 };
  await expect(device.putBlob(blob, [empty], { fence })).rejects.toMatchObject(refused);
  await device.putBlob(blob, [Buffer.from('x')], {});
  expect((await device.readBlob(blob, 0, 1)).toString()).toBe('x');
  const { versions } = await device.survey({ what: 'versions', of: key, limit: 9 });
  expect(versions.length).toBe(1);
  await device.survey({ what: 'refilled' });
  expect(await device.readRow(key, { body: false })).toBeDefined();
  const again = await device.acceptRow({ ...write, bytes: 0, body: empty });
  expect(again).not.toHaveProperty('refilling');
  await device.close();
  const after = await open(disk, index, true);
  expect((await after.status()).refilling).toBeUndefined();
  await after.close();
});

test('during a refill, a write delayed by hours is rejected, and copies of any age are accepted', async () => {
  const device = await open(new MemoryDisk(), new MemoryIndex(), true);
  const version = { timeUs: systemClock.nowUs() - 2 * 3_600_000_000, coordinator: 1 };
  const write = { key, version, deleted: false, meta: empty, bytes: 0, body: empty };
  await expect(device.acceptRow(write)).rejects.toMatchObject(refused);
  expect((await device.acceptRow({ ...write, copied: true })).outcome).toBe('ok');
  await device.survey({ what: 'refilled' });
  expect((await device.acceptRow({ ...write, key: { ...key, sort: 't' } })).outcome).toBe('ok');
  await device.close();
});

test('a refilled device lacks fragments across restarts, until it is told otherwise', async () => {
  const [disk, index] = [new MemoryDisk(), new MemoryIndex()];
  const seen = [];
  for (const what of ['rebuilt', 'refilled', 'refilled', 'rebuilt', 'refilled'] as const) {
    const device = await open(disk, index, true);
    await device.survey({ what });
    seen.push((await device.status()).lacksFragments === true);
    await device.close();
  }
  expect(seen).toEqual([false, true, true, false, false]);
});

test('a new device that replaces none needs no refill', async () => {
  const device = await open(new MemoryDisk(), new MemoryIndex(), false);
  expect(await device.readRow(key, { body: false })).toBeUndefined();
  await device.close();
});
