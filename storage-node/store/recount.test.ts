/** Index format 2 missed lookups of long keys. Reopening must correct its statistics. */
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { DeviceService, RowKey, RowWrite } from '#wire';
import { formatKey, indexFormat, miscountedFormat } from '../index/keys.ts';
import { MemoryIndex } from '../index/memory-index.ts';
import { createMemoryDevice } from '../memory/memory-device.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 16 * 1024,
  // No zero-fill or padding, which a restart would truncate.
  logAheadBytes: 0,
  directLog: false,
  groupBytesMax: 8192,
  reserveBytes: 0,
  // No cache, so that every key is looked up.
  rowCacheBytes: 0,
};

/** Truncates keys like the binding's `getSync`, whose buffer grows only when exactly full. */
class CuttingIndex extends MemoryIndex {
  private room: Buffer | undefined;

  override get(key: string): string | undefined {
    const used = this.room?.write(key) ?? 0;
    if (this.room !== undefined && used < this.room.length)
      return super.get(this.room.toString('utf8', 0, used));
    this.room = Buffer.alloc(Buffer.byteLength(key) + 64);
    return super.get(key);
  }
}

const partitions = ['plain', 'Übersicht über die Prüfungen der Außenstelle', 'отчёты'.repeat(12)];
const keys: RowKey[] = Array.from({ length: 90 }, (_, at) => ({
  table: 'objects',
  partition: partitions[at % 3] ?? '',
  hash: at % 3,
  sort: `${'報告書'.repeat(at % 15)}${at}${'é'.repeat(at % 7)}`,
}));

function open(disk: MemoryDisk, index: MemoryIndex, random: Random): Promise<DeviceStore> {
  return openDevice({
    folder: '/device',
    settings,
    disk,
    index,
    random,
    clock: new VirtualClock(),
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  });
}

async function copyOf(from: MemoryIndex, to: MemoryIndex, format: string): Promise<MemoryIndex> {
  const { entries } = await from.scan({ from: '', until: '\u{10ffff}', limit: 1e6 });
  await to.apply(new Map([...entries, [formatKey, format]]));
  return to;
}

/** The index's statistics, without the batch chain. */
async function countsIn(index: MemoryIndex) {
  const { entries } = await index.scan({ from: 'a', until: 'r', limit: 1e6 });
  return entries.filter(([name]) => /^[afpq]/.test(name));
}

async function live(device: DeviceService, random: Random, timeUs: number): Promise<void> {
  for (let turn = 0; turn < 25; turn++) {
    const key = keys[random.below(keys.length)];
    if (key === undefined) continue;
    const version = { timeUs: timeUs + turn, coordinator: 1 };
    const deleted = random.below(6) === 0;
    const write: RowWrite = {
      key,
      version,
      deleted,
      meta: random.bytes(deleted ? 0 : 40),
      bytes: deleted ? 0 : turn,
      body: random.bytes(deleted ? 0 : 300),
    };
    if (random.below(5) === 0) await device.prepareRow(key, version);
    else await device.acceptRow(write);
  }
}

async function expectRight(device: DeviceStore): Promise<void> {
  const twin = createMemoryDevice();
  for (const key of keys) {
    const row = await device.readRow(key, { body: true });
    if (row?.body !== undefined) await twin.acceptRow({ ...row, body: row.body, key });
  }
  for (const [hash, partition] of partitions.entries()) {
    const request = { table: 'objects', partition, hash, limit: 1000 };
    expect(await device.scanRows(request)).toEqual(await twin.scanRows(request));
  }
  expect((await device.status()).rows).toBe((await twin.status()).rows);
}

test.each([1, 2, 3, 4])('wrong statistics are recounted, seed %i', async (seed) => {
  const random = seededRandom(seed);
  const disk = new MemoryDisk();
  let index = new MemoryIndex();
  for (let life = 0; life < 16; life++) {
    index = await copyOf(index, new CuttingIndex(), indexFormat);
    const device = await open(disk, index, random);
    await live(device, random, 1000 * (life + 1));
    await device.close();
  }
  const hurt = await open(disk, await copyOf(index, new MemoryIndex(), indexFormat), random);
  await expect(expectRight(hurt)).rejects.toThrow(
    expect.objectContaining({ name: 'AssertionError' }),
  );
  await hurt.close();

  const healed = await copyOf(index, new MemoryIndex(), miscountedFormat);
  const device = await open(disk, healed, random);
  await expectRight(device);
  await live(device, random, 100_000);
  await expectRight(device);
  // All overwritten records can now be reclaimed, with their log files.
  await device.compactNow();
  const { usedBytes, deadBytes } = await device.status();
  expect(deadBytes).toBeLessThan(usedBytes / 2 + settings.logFileBytes);
  expect((await disk.list('/device/log')).length).toBeLessThan(8);
  await device.close();
});

test('correct statistics are unchanged by a recount', async () => {
  const random = seededRandom(9);
  const disk = new MemoryDisk();
  const index = new MemoryIndex();
  let device = await open(disk, index, random);
  for (let part = 1; part < 8; part++) await live(device, random, 1000 * part);
  await device.putBlob({ id: '1'.repeat(32), hash: 1 }, [random.bytes(900)], {});
  await device.raiseFence({ scope: 'volume', epoch: 3 });
  await device.compactNow();
  const status = await device.status();
  await device.close();
  const before = await countsIn(index);
  await index.apply(new Map([[formatKey, miscountedFormat]]));
  device = await open(disk, index, random);
  expect(await countsIn(index)).toEqual(before);
  // Each start has its own marks.
  expect(await device.status()).toEqual({ ...status, changeMark: expect.any(Number) });
  expect(index.get(formatKey)).toBe(indexFormat);
  await device.close();
});
