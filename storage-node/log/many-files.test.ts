/**
 * A device with many log files: the cost of startup, reads, rebuilds and scrubs, and lost files.
 */
import { describe, expect, test, vi } from 'vitest';
import { Failure, seededRandom } from '#common';
import type { DeviceStore } from '../store/device-store.ts';
import { listLogGaps } from '../store/lost-files/log-gaps.ts';
import {
  CountedDevice,
  inFileBytes,
  inLogBytes,
  keyOf,
  putBlobs,
  range,
  wrongBlobs,
} from '../testing/counted-device.ts';

const blobs = range(1, 61);
const pathOf = (file: number) => `/device/log/${String(file).padStart(8, '0')}.log`;
const logsIn = (paths: readonly string[]) => paths.filter((path) => path.endsWith('.log'));
const lost = { code: 'device-files-lost' };

/** Returns a closed device with blob n in log file n. */
async function filled(): Promise<CountedDevice> {
  const world = new CountedDevice();
  const device = await world.open();
  await putBlobs(device, blobs, inLogBytes);
  await device.close();
  return world;
}

async function overwrite(world: CountedDevice, file: number, position: number): Promise<void> {
  const opened = await world.disk.open(pathOf(file), 'write');
  await opened.write([Buffer.from('damage')], position);
  await opened.sync();
  await opened.close();
}

test('startup opens only the last file, and takes the other sizes from the index', async () => {
  const world = new CountedDevice();
  const first = await world.open();
  await putBlobs(first, blobs, inLogBytes);
  const { usedBytes } = await first.status();
  await first.close();
  const device = await world.open();
  expect(logsIn(world.calls.open)).toEqual([pathOf(60)]);
  // The tail is truncated after its last record.
  expect(usedBytes - (await device.status()).usedBytes).toBeLessThan(4096);
});

test('a read reads its file once, and few files stay open', async () => {
  const world = await filled();
  const device = await world.open();
  world.forgetCalls();
  expect(await wrongBlobs(device, blobs, inLogBytes)).toEqual([]);
  expect(world.calls.read).toEqual(blobs.map(pathOf));
  expect(world.openFiles).toBeLessThanOrEqual(5);
  await device.close();
  expect(world.openFiles).toBe(0);
});

test('a read without a free descriptor closes idle files, or fails with the cause', async () => {
  const world = await filled();
  const device = await world.open();
  await wrongBlobs(device, [1, 2, 3], inLogBytes);
  const open = world.disk.open;
  let limit = world.openFiles;
  const none = new Failure('busy', 'too-many-open-files', 'Too many files are open');
  world.disk.open = (...values) =>
    world.openFiles < limit ? open(...values) : Promise.reject(none);
  expect(await wrongBlobs(device, [4], inLogBytes)).toEqual([]);
  limit = 0;
  await expect(wrongBlobs(device, [5], inLogBytes)).rejects.toBe(none);
  limit = 9;
  expect(await wrongBlobs(device, [5], inLogBytes)).toEqual([]);
});

describe('a lost file that is not open', () => {
  test('stops the device at its next read, and the device is then refilled', async () => {
    const world = await filled();
    const device = await world.open();
    await world.disk.remove(pathOf(30));
    await expect(device.readBlob(keyOf(30), 0, 9)).rejects.toMatchObject(lost);
    await device.close();
    expect((await (await world.open()).status()).refilling).toBe(true);
  });

  test('is detected on an idle device', async () => {
    const world = await filled();
    const device = await world.open();
    await world.disk.remove(pathOf(30));
    for (const _ of blobs) await world.clock.advance(1000);
    await expect(device.statBlob(keyOf(1))).rejects.toMatchObject(lost);
  });

  test.each([true, false])('is detected at startup, with other replicas: %s', async (hasPeers) => {
    const world = await filled();
    await world.disk.remove(pathOf(30));
    const device = await world.open({ hasPeers });
    const code = hasPeers ? 'device-refilling' : 'blob-corrupt';
    await expect(device.readBlob(keyOf(30), 0, 9)).rejects.toMatchObject({ code });
    expect(await wrongBlobs(device, [29, 31], inLogBytes)).toEqual([]);
  });
});

test('a file whose entry the index has lost is compacted, not dropped', async () => {
  const world = await filled();
  await world.index.apply(new Map([['f0000001e', undefined]]));
  const device = await world.open();
  await device.compactNow();
  expect(await world.disk.exists(pathOf(30))).toBe(false);
  expect(await wrongBlobs(device, blobs, inLogBytes)).toEqual([]);
});

test('a file that cannot be read does not keep the others from being compacted', async () => {
  const world = new CountedDevice();
  const device = await world.open();
  await putBlobs(device, range(0, 40), 800);
  for (const at of range(0, 40).filter((one) => one % 4 > 0)) await device.deleteBlob(keyOf(at));
  world.unreadable.add(pathOf(1));
  await expect(device.compactNow()).rejects.toMatchObject({ code: 'disk-error' });
  await device.compactNow();
  expect(await Promise.all([1, 2, 9].map((file) => world.disk.exists(pathOf(file))))).toEqual([
    true,
    false,
    false,
  ]);
  world.unreadable.clear();
  await world.clock.advance(1000);
  await device.compactNow();
  expect(await world.disk.exists(pathOf(1))).toBe(false);
});

describe('an index rebuild', () => {
  async function stopAtHalf(world: CountedDevice): Promise<void> {
    await world.index.wipe();
    const stop = new AbortController();
    const opening = world.open({
      signal: stop.signal,
      onProgress: ({ doneBytes, totalBytes }) => doneBytes > totalBytes / 2 && stop.abort(),
    });
    await expect(opening).rejects.toMatchObject({ kind: 'closed' });
    expect(world.openFiles).toBe(0);
  }

  test('resumes where it was stopped', async () => {
    const world = await filled();
    await stopAtHalf(world);
    const device = await world.open();
    expect(logsIn(world.calls.open).length).toBeLessThanOrEqual(31);
    expect(await wrongBlobs(device, blobs, inLogBytes)).toEqual([]);
    expect(await device.status()).toMatchObject({ blobs: 60 });
  });

  test.each([1, 2, 3, 4])('completes correctly after a power loss, seed %i', async (seed) => {
    const stopped = await filled();
    await stopAtHalf(stopped);
    const random = seededRandom(seed);
    const device = await new CountedDevice(
      stopped.disk.crash(random),
      stopped.index.crash(random),
    ).open();
    expect(await wrongBlobs(device, blobs, inLogBytes)).toEqual([]);
    expect(await device.status()).toMatchObject({ blobs: 60 });
  });

  test('keeps the record of a gap that it found before it was stopped', async () => {
    const world = await filled();
    await overwrite(world, 3, 64);
    await stopAtHalf(world);
    expect((await (await world.open()).status()).refilling).toBe(true);
  });

  test.each([true, false])('marks a gap only without other replicas: %s', async (hasPeers) => {
    const world = await filled();
    await overwrite(world, 3, 64);
    await new CountedDevice(world.disk).open({ hasPeers });
    expect(await listLogGaps(world.disk, '/device')).toHaveLength(hasPeers ? 0 : 1);
  });
});

describe('a scrub pass', () => {
  /** Returns the cursor at which `isLast` ended it. */
  async function scrub(
    device: DeviceStore,
    from?: string,
    isLast = async (_next: string) => false,
  ) {
    let after = from;
    do {
      const where = after === undefined ? {} : { after };
      after = (await device.survey({ what: 'scrub', bytesMax: 4096, ...where })).next;
    } while (after !== undefined && !(await isLast(after)));
    return after;
  }

  test('quarantines what it found before a restart', async () => {
    const world = await filled();
    await overwrite(world, 3, 1000);
    const first = await world.open();
    const cursor = await scrub(first, undefined, async (next) => next === 'l20');
    await first.close();
    const device = await world.open();
    await scrub(device, cursor);
    const { quarantined } = await device.survey({ what: 'quarantined', limit: 9 });
    expect(quarantined).toMatchObject([{ blob: expect.anything() }]);
    expect(logsIn(world.calls.read)).not.toContain(pathOf(19));
  });

  test('finds the records of a truncated file', async () => {
    const world = await filled();
    await (await world.disk.open(pathOf(3), 'write')).truncate(64);
    const device = await world.open();
    await scrub(device);
    expect((await device.status()).quarantined).toBe(1);
  });

  test.each([true, false])('finds unreadable files, with other replicas: %s', async (hasPeers) => {
    const world = await filled();
    const device = await world.open({ hasPeers });
    await putBlobs(device, [100], inFileBytes);
    await overwrite(world, 9, 1000);
    world.unreadable.add(pathOf(3));
    for (const { name } of await world.disk.list('/device/blobs/000000'))
      world.unreadable.add(`/device/blobs/000000/${name}`);
    await scrub(device);
    expect((await device.status()).quarantined).toBe(3);
  });

  test('quarantines nothing while the whole disk fails', async () => {
    const world = await filled();
    const device = await world.open();
    for (const file of blobs) world.unreadable.add(pathOf(file));
    await expect(scrub(device)).rejects.toMatchObject({ code: 'disk-error' });
    world.unreadable.clear();
    await scrub(device);
    expect((await device.status()).quarantined).toBe(0);
  });

  test('ends although the log grows faster than it is read', async () => {
    const device = await (await filled()).open();
    let steps = 0;
    const cursor = await scrub(device, undefined, async () => {
      await putBlobs(device, [1000 + 2 * steps, 1001 + 2 * steps], inLogBytes);
      return ++steps > 100;
    });
    expect(cursor).toBeUndefined();
  });

  test('reads each blob file once, and few index entries for it', async () => {
    const world = new CountedDevice();
    const device = await world.open();
    await putBlobs(device, blobs, inFileBytes);
    const scan = vi.spyOn(world.index, 'scan');
    const { openFiles } = world;
    world.forgetCalls();
    await scrub(device, 'b');
    expect([world.calls.read.length, world.openFiles]).toEqual([blobs.length, openFiles]);
    const pages = await Promise.all(scan.mock.results.map(({ value }) => value));
    expect(pages.flatMap(({ entries }) => entries).length).toBeLessThan(4 * blobs.length);
  });
});
