/** Devices that share a full disk. */
// @slow
import { expect, onTestFinished, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  isFailure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import type { BlobKey, BlobWriteOptions } from '#wire';
import { MemoryIndex } from '../index/memory-index.ts';
import { type StorageNodeSettings, storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from '../store/device-store.ts';
import { openDevice } from '../store/open-device.ts';
import { accountOf } from './account.ts';

const kib = 1024;
const reserveBytes = 512 * kib;
const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 512 * kib,
  logAheadBytes: 0,
  reserveBytes,
};
const blobOf = (i: number): BlobKey => ({ id: String(i).padStart(32, '0'), hash: i });
const contentOf = (i: number) => Buffer.alloc(20 * kib, `blob ${i} `);

class Machine {
  readonly disk = new MemoryDisk();
  readonly clock = new VirtualClock();
  readonly indexes = new Map<string, MemoryIndex>();

  open(folder: string, more: Partial<StorageNodeSettings> & { hasBallast?: true } = {}) {
    const { disk, clock, indexes } = this;
    const index = indexes.get(folder) ?? new MemoryIndex();
    indexes.set(folder, index);
    const around = {
      random: seededRandom(1),
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
    };
    return openDevice({
      ...around,
      folder,
      disk,
      clock,
      index,
      hasPeers: true,
      settings: { ...settings, ...more },
      ...(more.hasBallast && { deviceFolder: folder }),
    });
  }

  /** Another program takes all free space but `leftBytes`. */
  async fill(leftBytes = 0): Promise<void> {
    const { totalBytes, freeBytes } = await this.disk.space();
    this.disk.faults.capacityBytes = totalBytes - freeBytes + leftBytes;
  }

  async freeBytes(): Promise<number> {
    return (await this.disk.space()).freeBytes;
  }
}

async function expectBlobs(device: DeviceStore, numbers: readonly number[]): Promise<void> {
  expect((await device.listBlobs({ limit: 1000 })).map(({ hash }) => hash)).toEqual(numbers);
  for (const i of numbers)
    expect((await device.readBlob(blobOf(i), 0, 64 * kib)).equals(contentOf(i))).toBe(true);
  expect(await device.status()).toMatchObject({ quarantined: 0 });
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);

test('four devices free a seventh of log files that are each as large as the reserve', async () => {
  const machine = new Machine();
  machine.disk.faults.capacityBytes = 5 * 1024 * kib;
  const devices = await Promise.all(['/a', '/b', '/c', '/d'].map((name) => machine.open(name)));
  const put = (i: number) => devices.map((one) => one.putBlob(blobOf(i), [contentOf(i)], {}));
  let count = 0;
  while ((await Promise.allSettled(put(count))).every(({ status }) => status === 'fulfilled'))
    count++;
  for (const device of devices)
    for (const i of upTo(count + 1))
      if (i % 7 === 0 || i === count) await device.deleteBlob(blobOf(i));
  let leastBytes = reserveBytes;
  machine.disk.faults.syncing = async () => {
    leastBytes = Math.min(leastBytes, await machine.freeBytes());
  };
  await machine.clock.advance(20_000);
  expect(leastBytes).toBeGreaterThan(reserveBytes / 2);
  await Promise.all(put(count));
  for (const device of devices) {
    await expectBlobs(device, [...upTo(count).filter((i) => i % 7 > 0), count]);
    await device.close();
  }
});

test('a full device accepts writes again when a fiftieth of each log file is deleted', async () => {
  const machine = new Machine();
  machine.disk.faults.capacityBytes = 5 * 1024 * kib;
  const device = await machine.open('/a');
  const put = (i: number) => device.putBlob(blobOf(i), [Buffer.alloc(5 * kib)], {});
  let count = 0;
  await countAccepted(() => put(count++));
  for (const i of upTo(count)) if (i % 50 === 0) await device.deleteBlob(blobOf(i));
  await machine.clock.advance(20_000);
  expect(await countAccepted(() => put(count++))).toBeGreaterThan(count / 100);
  await device.close();
});

test('a write does not wait for a store that has too little to free', async () => {
  const machine = new Machine();
  const [writing, other] = [await machine.open('/a'), await machine.open('/b')];
  for (const i of upTo(250)) await other.putBlob(blobOf(i), [Buffer.alloc(5 * kib)], {});
  for (const i of upTo(5)) await other.deleteBlob(blobOf(50 * i));
  await machine.fill(reserveBytes + 100 * kib);
  await Promise.all([writing.status(), other.status(), machine.clock.advance(2000)]);
  const refusal = writing.putBlob(blobOf(0), [Buffer.alloc(200 * kib)], {}).catch((error) => error);
  await machine.clock.advance(20_000);
  expect(await refusal).toMatchObject({ code: 'device-full' });
  expect((await refusal).facts.isReclaiming).toBeUndefined();
  await Promise.all([writing.close(), other.close()]);
});

test('a device deletes and opens on a disk that another program keeps full', async () => {
  const machine = new Machine();
  const first = await machine.open('/a', { hasBallast: true });
  for (const i of upTo(60)) await first.putBlob(blobOf(i), [contentOf(i)], {});
  await machine.clock.advance(2000);
  await machine.fill();
  for (const i of upTo(30)) await first.deleteBlob(blobOf(2 * i));
  await first.close();
  await machine.fill();
  const second = await machine.open('/a', { hasBallast: true });
  await machine.clock.advance(5000);
  await second.putBlob(blobOf(60), [contentOf(60)], {});
  await expectBlobs(second, [...upTo(30).map((i) => 2 * i + 1), 60]);
  await second.close();
});

test('a compaction whose space another program took leaves the ballast to deletions', async () => {
  const machine = new Machine();
  const large = { logFileBytes: 24 * 1024 * kib };
  const earlier = await machine.open('/a', { ...large, compactBelowFraction: -1 });
  for (const i of upTo(1250)) await earlier.putBlob(blobOf(i), [contentOf(i)], {});
  for (const i of upTo(1250)) if (i % 4 > 0) await earlier.deleteBlob(blobOf(i));
  await earlier.close();
  const other = await machine.open('/b', { hasBallast: true });
  for (const i of upTo(60)) await other.putBlob(blobOf(i), [contentOf(i)], {});
  await machine.clock.advance(2000);
  const compacting = await machine.open('/a', large);
  const [paused, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let isPaused = false;
  machine.disk.faults.syncing = async () => {
    if (isPaused) return;
    isPaused = true;
    paused.resolve();
    await resumed.promise;
  };
  await machine.clock.advance(2000);
  await paused.promise;
  await machine.fill();
  for (const i of upTo(3)) await other.deleteBlob(blobOf(i));
  let leastBytes = await machine.freeBytes();
  machine.disk.faults.syncing = async () => {
    leastBytes = Math.min(leastBytes, await machine.freeBytes());
  };
  resumed.resolve();
  await machine.clock.advance(20_000);
  expect(leastBytes).toBeGreaterThan(1024 * kib);
  expect(await machine.freeBytes()).toBeGreaterThan(16 * 1024 * kib);
  await expectBlobs(
    compacting,
    upTo(1250).filter((i) => i % 4 === 0),
  );
  await Promise.all([compacting.close(), other.close()]);
});

test('a device without ballast gets from 0 bytes to writable, and its index can be rebuilt', async () => {
  const machine = new Machine();
  const earlier = await machine.open('/a', { compactBelowFraction: -1 });
  for (const i of upTo(210)) await earlier.putBlob(blobOf(i), [contentOf(i)], {});
  for (const i of upTo(30)) await earlier.deleteBlob(blobOf(7 * i));
  await earlier.close();
  await machine.fill();
  const kept = upTo(210).filter((i) => i % 7 > 0);

  const idle = await machine.open('/a', { hasBallast: true, upkeepIdleMs: 3_600_000 });
  expect(await machine.freeBytes()).toBeGreaterThan(0);
  await idle.close();
  machine.indexes.clear();
  const device = await machine.open('/a', { hasBallast: true });
  await expectBlobs(device, kept);
  await machine.clock.advance(20_000);
  await device.putBlob(blobOf(210), [contentOf(210)], {});
  await expectBlobs(device, [...kept, 210]);
  await device.close();
});

test('a body is not punched for a successor in the last group, which may be torn', async () => {
  const machine = new Machine();
  const earlier = await machine.open('/a', { compactBelowFraction: -1 });
  await earlier.putBlob(blobOf(1), [contentOf(1)], {});
  await earlier.deleteBlob(blobOf(1));
  await earlier.close();
  await machine.fill();
  const before = await machine.freeBytes();
  const device = await machine.open('/a', { hasBallast: true, logFileBytes: 2 ** 30 });
  expect(await machine.freeBytes()).toBeLessThan(before + 8 * kib);
  const refusal = await device.putBlob(blobOf(2), [contentOf(2)], {}).catch((error) => error);
  expect(isFailure(refusal) && refusal.code).toBe('device-full');
  await device.close();
});

/** Two stores whose reserve another program has taken. The first holds a quarter of it in files. */
async function storesWithoutReserve() {
  const machine = new Machine();
  const more = { reserveBytes: 32 * 1024 * kib };
  const [first, second] = [await machine.open('/a', more), await machine.open('/b', more)];
  for (const i of upTo(4)) await first.putBlob(blobOf(i), [Buffer.alloc(2048 * kib)], {});
  await machine.fill(1024 * kib);
  await Promise.all([first.status(), second.status()]);
  onTestFinished(async () => void (await Promise.all([first.close(), second.close()])));
  let count = 10;
  const putBlob = (store: DeviceStore, bytes: number) =>
    store.putBlob(blobOf(count++), [Buffer.alloc(bytes)], { frees: true });
  const putRow = (store: DeviceStore, bytes: number) =>
    store.acceptRow({
      key: { table: 't', partition: 'p', sort: `${count++}`, hash: 1 },
      version: { timeUs: 1, coordinator: 1 },
      deleted: false,
      meta: Buffer.alloc(0),
      body: Buffer.alloc(bytes),
      bytes,
      frees: true,
    });
  const deleteFiles = async () => {
    for (const i of upTo(4)) await first.deleteBlob(blobOf(i));
    await machine.clock.advance(2000);
  };
  return { machine, first, second, putBlob, putRow, deleteFiles };
}

/** The number of writes before the first refusal. */
async function countAccepted(write: () => Promise<unknown>): Promise<number> {
  for (let count = 0; ; count++) {
    const [result] = await Promise.allSettled([write()]);
    if (result.status === 'fulfilled') continue;
    expect(result.reason).toMatchObject({ code: 'device-full' });
    return count;
  }
}

test('the journals of all stores leave a trim the room to store their data', async () => {
  const machine = new Machine();
  const reserveBytes = 8192 * kib;
  const stores = [
    await machine.open('/a', { reserveBytes }),
    await machine.open('/b', { reserveBytes }),
  ];
  onTestFinished(async () => void (await Promise.all(stores.map((store) => store.close()))));
  await machine.fill(reserveBytes);
  await Promise.all(stores.map((store) => store.status()));
  let count = 0;
  const replicated = (options: BlobWriteOptions) => async () => {
    for (const store of stores)
      await store.putBlob(blobOf(count++), [Buffer.alloc(100 * kib)], options);
  };
  expect(await countAccepted(replicated({}))).toBe(0);
  const records = await countAccepted(replicated({ isJournal: true }));
  expect(records).toBeGreaterThan(7);
  expect(await countAccepted(replicated({ frees: true }))).toBeGreaterThan(records);
});

test('segments use the space that another store has freed, which is then not spent again', async () => {
  const { first, second, putBlob, deleteFiles } = await storesWithoutReserve();
  await putBlob(first, kib);
  await expect(putBlob(second, 900 * kib)).rejects.toThrow(withCode('device-full'));
  await deleteFiles();
  expect(await countAccepted(() => putBlob(second, 900 * kib))).toBe(9);
  await expect(putBlob(first, 200 * kib)).rejects.toThrow(withCode('device-full'));
});

test.for([
  { lacking: 'were deleted', deleted: 2, leftKib: 9000 },
  { lacking: 'are free', deleted: 4, leftKib: 4096 },
])('an announced blob needs a replica for each device in the bytes that $lacking', async (one) => {
  const { machine, first, second } = await storesWithoutReserve();
  accountOf(machine.disk).devices = 3;
  for (const i of upTo(one.deleted)) await first.deleteBlob(blobOf(i));
  await machine.clock.advance(2000);
  await machine.fill(one.leftKib * kib);
  const announce = async (sizeKib: number) =>
    (await second.openBlob(blobOf(5), { frees: true, lengthHint: sizeKib * kib })).abort();
  await expect(announce(1500)).rejects.toThrow(withCode('device-full'));
  await announce(1000);
});

test('concurrent segments spend the freed space once', async () => {
  const { machine, first, second, putBlob } = await storesWithoutReserve();
  await first.deleteBlob(blobOf(0));
  await machine.fill(6144 * kib);
  await (await second.openBlob(blobOf(5), { frees: true, lengthHint: 900 * kib })).abort();
  const puts = Promise.allSettled(upTo(6).map((i) => putBlob(i % 2 ? first : second, 900 * kib)));
  await machine.clock.advance(10_000);
  expect((await puts).filter(({ status }) => status === 'fulfilled')).toHaveLength(2);
});

test('a blob that arrived in parts has spent the freed space too', async () => {
  const { machine, first, second, putBlob } = await storesWithoutReserve();
  await first.deleteBlob(blobOf(0));
  await machine.fill(6144 * kib);
  const writer = await second.openBlob(blobOf(5), { frees: true });
  await writer.append([Buffer.alloc(2000 * kib)]);
  await writer.commit();
  await expect(putBlob(first, 200 * kib)).rejects.toThrow(withCode('device-full'));
});

test('below their floor, segments use as much as their own store has freed', async () => {
  const { machine, first, putBlob } = await storesWithoutReserve();
  await first.deleteBlob(blobOf(0));
  await machine.clock.advance(2000);
  expect(await countAccepted(() => putBlob(first, 400 * kib))).toBe(5);
});

test.for([500, 2000])('segments of %i KiB leave the allowance whole', async (sizeKib) => {
  const { machine, second, putBlob, putRow, deleteFiles } = await storesWithoutReserve();
  await Promise.all([putRow(second, 1), putBlob(second, 1)]);
  await deleteFiles();
  expect(await countAccepted(() => putBlob(second, sizeKib * kib))).toBeGreaterThan(1);
  await machine.fill(500 * kib);
  expect(await countAccepted(() => putBlob(second, 50 * kib))).toBe(2);
  expect(await countAccepted(() => putRow(second, 50 * kib))).toBe(3);
});

test('rows that have used up the allowance go on after a deletion', async () => {
  const { first, putBlob, putRow } = await storesWithoutReserve();
  expect(await countAccepted(() => putRow(first, 50 * kib))).toBe(5);
  await expect(putBlob(first, 50 * kib)).rejects.toThrow(withCode('device-full'));
  await first.deleteBlob(blobOf(0));
  await putRow(first, 50 * kib);
});

test('rows in freed space do not count against their allowance', async () => {
  const { machine, first, putBlob, putRow } = await storesWithoutReserve();
  await putRow(first, 1);
  await first.deleteBlob(blobOf(0));
  await machine.clock.advance(2000);
  for (const _ of upTo(10)) await putRow(first, 50 * kib);
  await putBlob(first, 1024 * kib);
  await machine.fill(500 * kib);
  expect(await putRow(first, 100)).toMatchObject({ outcome: 'ok' });
});

test('rows get no larger allowance from freed space that was taken again', async () => {
  const { machine, first, putRow, deleteFiles } = await storesWithoutReserve();
  await putRow(first, 1);
  await deleteFiles();
  await putRow(first, 1);
  await machine.fill(500 * kib);
  expect(await countAccepted(() => putRow(first, 50 * kib))).toBe(5);
});

test('writing and deleting in turn does not renew the allowance', async () => {
  const { second, putRow } = await storesWithoutReserve();
  const churn = async () => {
    await second.putBlob(blobOf(5), [Buffer.alloc(60 * kib)], { frees: true });
    await second.deleteBlob(blobOf(5));
    await putRow(second, 50 * kib);
  };
  expect(await countAccepted(churn)).toBe(4);
});

test('deleting what was stored earlier in the shortage lowers the floors too', async () => {
  const { machine, second, putBlob } = await storesWithoutReserve();
  await machine.fill(16_384 * kib);
  await second.putBlob(blobOf(5), [Buffer.alloc(2048 * kib)], { frees: true });
  await second.status();
  await machine.fill(1024 * kib);
  await second.deleteBlob(blobOf(5));
  await machine.clock.advance(2000);
  expect(await countAccepted(() => putBlob(second, 400 * kib))).toBe(5);
});

test('the tombstones of blobs do not count against the allowance of rows', async () => {
  const { machine, second, putRow } = await storesWithoutReserve();
  for (const i of upTo(200)) await second.putBlob(blobOf(i), [Buffer.alloc(1)], { frees: true });
  await putRow(second, 1);
  for (const i of upTo(200)) await second.deleteBlob(blobOf(i));
  await machine.fill(500 * kib);
  expect(await countAccepted(() => putRow(second, 51 * kib))).toBe(5);
});

test('a blob gets no larger allowance by arriving in parts', async () => {
  const { machine, second, deleteFiles } = await storesWithoutReserve();
  const part = [Buffer.alloc(50 * kib)];
  const unannounced = await second.openBlob(blobOf(5), { frees: true });
  expect(await countAccepted(() => unannounced.append(part))).toBe(2);
  await deleteFiles();
  const announced = await second.openBlob(blobOf(6), { frees: true, lengthHint: 500 * kib });
  await machine.fill(500 * kib);
  expect(await countAccepted(() => announced.append(part))).toBe(0);
  await Promise.all([unannounced.abort(), announced.abort()]);
});
