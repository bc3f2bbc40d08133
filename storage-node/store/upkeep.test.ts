/** A store that is left alone gives back its space, and then rests. */
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { BlobKey } from '#wire';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const [kib, minuteMs] = [1024, 60_000];
const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 1024 * kib,
  logAheadBytes: 0,
  ownFileBytesMin: 64 * kib,
  reserveBytes: 0,
  upkeepIdleMs: 10_000,
};
const blobOf = (i: number): BlobKey => ({ id: String(i).padStart(32, '0'), hash: i });
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);

class CountingClock extends VirtualClock {
  sleeps = 0;

  override sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    this.sleeps += 1;
    return super.sleep(delayMs, signal);
  }
}

function setUp() {
  const [disk, clock] = [new MemoryDisk(), new CountingClock()];
  const open = (folder: string, more: { deviceFolder?: string } = {}) => {
    const around = {
      random: seededRandom(1),
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
    };
    const index = new MemoryIndex();
    return openDevice({ ...around, folder, disk, clock, index, settings, ...more });
  };
  const usedBytes = async () => {
    const { totalBytes, freeBytes } = await disk.space();
    return totalBytes - freeBytes;
  };
  return { disk, clock, open, usedBytes };
}

const put = (device: DeviceStore, numbers: readonly number[], bytes: number) =>
  Promise.all(numbers.map((i) => device.putBlob(blobOf(i), [Buffer.alloc(bytes, i)], {})));
const remove = (device: DeviceStore, numbers: readonly number[]) =>
  Promise.all(numbers.map((i) => device.deleteBlob(blobOf(i))));

test.each([
  { name: 'all blob files', count: 20, bytes: 100 * kib, every: 1 },
  { name: 'all of the tail', count: 40, bytes: 20 * kib, every: 1 },
  { name: 'a third of the tail', count: 40, bytes: 20 * kib, every: 3 },
  { name: 'a third of each log file', count: 200, bytes: 20 * kib, every: 3 },
])('the space returns within five minutes after deleting $name', async (workload) => {
  const { count, bytes, every } = workload;
  const { clock, open, usedBytes } = setUp();
  const device = await open('/a');
  for (const i of upTo(count)) await put(device, [i], bytes);
  await remove(
    device,
    upTo(count).filter((i) => i % every === 0),
  );
  await clock.advance(5 * minuteMs);
  const kept = upTo(count).filter((i) => i % every !== 0);
  expect(await usedBytes()).toBeLessThan(1.12 * kept.length * bytes + 16 * kib);
  for (const i of kept)
    expect((await device.readBlob(blobOf(i), 0, bytes)).equals(Buffer.alloc(bytes, i))).toBe(true);
  await device.close();
});

test('tombstones do not pile up behind a file that stays live', async () => {
  const { clock, open, usedBytes } = setUp();
  const device = await open('/a');
  await put(device, upTo(50), 20 * kib);
  const passing = upTo(3000).map((i) => 100 + i);
  await put(device, passing, 100);
  await remove(device, passing);
  await clock.advance(5 * minuteMs);
  expect(await usedBytes()).toBeLessThan(1.12 * 50 * 20 * kib);
  await device.close();
});

test('fuller files are left alone while data keeps dying', async () => {
  const { clock, open, usedBytes } = setUp();
  const device = await open('/a');
  for (const i of upTo(200)) await put(device, [i], 20 * kib);
  for (const minute of upTo(10)) {
    await remove(
      device,
      upTo(5).map((i) => 40 * i + minute),
    );
    await clock.advance(minuteMs);
  }
  expect(await usedBytes()).toBeGreaterThan(200 * 20 * kib);
  await device.close();
});

test('the ballast shrinks with the data', async () => {
  const { clock, disk, open } = setUp();
  const device = await open('/a', { deviceFolder: '/a' });
  await put(device, upTo(9), 4096 * kib);
  await clock.advance(minuteMs);
  expect(await disk.list('/a/ballast')).toHaveLength(4);
  await remove(device, upTo(9));
  await clock.advance(5 * minuteMs);
  expect(await disk.list('/a/ballast')).toHaveLength(3);
  await device.close();
});

test('a store at rest neither reads nor writes, and wakes at the next write', async () => {
  const { clock, disk, open, usedBytes } = setUp();
  const device = await open('/a');
  await put(device, [1], 100 * kib);
  await clock.advance(5 * minuteMs);
  const calls: string[] = [];
  disk.faults.before = (operation) => void calls.push(operation);
  clock.sleeps = 0;
  await clock.advance(60 * minuteMs);
  expect(calls.filter((call) => ['read', 'write', 'sync'].includes(call))).toEqual([]);
  expect(clock.sleeps).toBeLessThanOrEqual(6);
  await remove(device, [1]);
  await clock.advance(3 * minuteMs);
  expect(await usedBytes()).toBeLessThan(16 * kib);
  await device.close();
});

test('a sleeping store frees space for the writer of another', async () => {
  const { clock, disk, open, usedBytes } = setUp();
  const [sleeper, writer] = [await open('/a'), await open('/b')];
  for (const i of upTo(200)) await put(sleeper, [i], 20 * kib);
  await remove(sleeper, upTo(12));
  await clock.advance(6 * minuteMs);
  disk.faults.capacityBytes = (await usedBytes()) + 100 * kib;
  await writer.status();
  const written = put(writer, [1], 150 * kib);
  await clock.advance(1000);
  await written;
  await Promise.all([sleeper.close(), writer.close()]);
});
