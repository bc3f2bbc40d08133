/** Every stored version of the device formats still opens, with its index and without. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  memoryThreads,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { DeviceService } from '#wire';
import { decodeBlobHeader } from '../blobs/blob-file.ts';
import { MemoryIndex } from '../index/memory-index.ts';
import { openDevice } from '../store/open-device.ts';
import { openWithWorkers } from '../testing/open-workers.ts';
import {
  fillGoldenSlices,
  goldenBlobs,
  goldenDeleted,
  goldenEpochBallot,
  goldenEpochRow,
  goldenFeed,
  goldenFeedRow,
  goldenFence,
  goldenFragment,
  goldenPromise,
  goldenRows,
  goldenSettings,
  goldenSliceBlob,
  goldenSliceRows,
} from './golden-content.ts';

async function load(folder: string): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || ['index.json', 'feed-cursor.txt'].includes(entry.name)) continue;
    const inside = entry.parentPath.slice(folder.length);
    await disk.makeDirectory(`/device${inside}`);
    const file = await disk.open(`/device${inside}/${entry.name}`, 'create');
    await file.write([await readFile(join(entry.parentPath, entry.name))], 0);
    await file.close();
  }
  return disk;
}

async function loadIndex(folder: string): Promise<MemoryIndex> {
  const parsed: unknown = JSON.parse(await readFile(join(folder, 'index.json'), 'utf8'));
  const index = new MemoryIndex();
  if (!Array.isArray(parsed)) throw new Error('not a list of entries');
  await index.apply(new Map(parsed.map(([name, value]) => [String(name), String(value)])));
  return index;
}

const folderOf = (name: string) => join(import.meta.dirname, name);

async function around(name: string) {
  return {
    folder: '/device',
    settings: goldenSettings,
    disk: await load(folderOf(name)),
    random: seededRandom(2),
    log: silentLogger,
    metrics: createMetrics(),
    clock: new VirtualClock(),
  };
}

async function expectGolden(device: DeviceService, name: string): Promise<void> {
  for (const { key, version, deleted, meta, bytes, body } of goldenRows) {
    const row = await device.readRow(key, { body: true });
    const rest = { sort: key.sort, bodyLength: body.length };
    expect(row).toEqual({ ...rest, version, deleted, meta, bytes, body });
  }
  const older = { timeUs: goldenPromise.ballot.timeUs - 1, coordinator: 7 };
  expect(await device.prepareRow(goldenPromise.key, older)).toEqual({
    outcome: 'superseded',
    by: goldenPromise.ballot,
  });
  expect(await device.raiseFence({ scope: goldenFence.scope, epoch: 0 })).toBe(goldenFence.epoch);
  for (const { key, content } of goldenBlobs)
    expect((await device.readBlob(key, 0, 1_000_000)).equals(content)).toBe(true);
  expect(await device.statBlob(goldenDeleted)).toBeUndefined();
  const aggregate = await device.aggregate('objects', 'päth', 0xfedcba98);
  // Replicas of different releases compare digests, so the digest is part of the format.
  expect(aggregate).toEqual({ rows: 4, bytes: 4 * (2 ** 40 + 5), digest: '08371c8ee868f024' });
  const stale = { ...goldenPromise.key, fence: { ...goldenFence, epoch: goldenFence.epoch - 1 } };
  await expect(device.readRow(stale, { body: false })).rejects.toMatchObject({
    code: 'row-fenced',
  });
  if (name >= 'device-4') {
    const { key, version, meta } = goldenEpochRow;
    expect(await device.readRow(key, { body: false })).toMatchObject({ version, meta });
    expect(await device.prepareRow(key, older)).toMatchObject({ by: goldenEpochBallot });
    expect((await device.aggregate(key.table, key.partition, key.hash)).digest).toBe(
      'abf18c7015a7e8bb',
    );
  }
}

const cases = ['device-1', 'device-2', 'device-3', 'device-4'].flatMap((name) => [
  [name, 'its index'] as const,
  [name, 'no index'] as const,
]);

test.each(cases)('%s with %s', async (name, with_) => {
  const index = with_ === 'its index' ? await loadIndex(folderOf(name)) : new MemoryIndex();
  const device = await openDevice({ ...(await around(name)), index, observers: noObservers });
  await expectGolden(device, name);
  await device.close();
});

test.each(cases)('%s with %s opens with four workers, and then with one', async (name, with_) => {
  const first = with_ === 'its index' ? await loadIndex(folderOf(name)) : new MemoryIndex();
  const indexOf = (store: number) => (store === 0 ? first : new MemoryIndex());
  const options = { ...(await around(name)), indexOf, hasPeers: false };
  for (const workers of [4, 1]) {
    const { views, close } = await openWithWorkers({
      ...options,
      threads: memoryThreads(workers),
      observers: noObservers,
    });
    const device = views.at(-1) ?? expect.unreachable();
    if (workers > 1) await fillGoldenSlices(device);
    await expectGoldenSlices(device);
    await expectGolden(device, name);
    await close();
  }
});

async function expectGoldenSlices(device: DeviceService): Promise<void> {
  const fence = { ...goldenFence, epoch: goldenFence.epoch - 1 };
  for (const { key, version, meta } of goldenSliceRows) {
    const stale = device.readRow({ ...key, fence }, { body: false });
    await expect(stale).rejects.toMatchObject({ code: 'row-fenced' });
    expect(await device.readRow(key, { body: false })).toMatchObject({ version, meta });
  }
  const { key, content } = goldenSliceBlob;
  expect((await device.readBlob(key, 0, 1000)).equals(content)).toBe(true);
}

test.each([1, 2, 4])('device-5, which has two stores, opens with %i workers', async (workers) => {
  const { views, close } = await openWithWorkers({
    ...(await around('device-5')),
    threads: memoryThreads(workers),
    indexOf: () => new MemoryIndex(),
    hasPeers: false,
    observers: noObservers,
  });
  const device = views.at(-1) ?? expect.unreachable();
  await expectGoldenSlices(device);
  await expectGolden(device, 'device-5');
  await close();
});

test.each(['its index', 'no index'])('device-6 has a change feed, with %s', async (with_) => {
  const folder = folderOf('device-6');
  const index = with_ === 'its index' ? await loadIndex(folder) : new MemoryIndex();
  const { views, close } = await openWithWorkers({
    ...(await around('device-6')),
    threads: memoryThreads(1),
    indexOf: () => index,
    hasPeers: false,
    observers: noObservers,
  });
  const device = views[0] ?? expect.unreachable();
  await expectGoldenSlices(device);
  await expectGolden(device, 'device-6');
  expect(await device.readBlob(goldenFragment.key, 0, 30_000)).toEqual(goldenFragment.content);
  const after = await readFile(join(folder, 'feed-cursor.txt'), 'utf8');
  const { feed } = await device.survey({ ...goldenFeed, after, newId: '2e' });
  const { key, version } = goldenFeedRow;
  // The feed is not in the log, so a rebuilt index must report a gap.
  expect(feed).toMatchObject(
    with_ === 'its index' ? { hasGap: false, changes: [{ key, version }] } : { hasGap: true },
  );
  await close();
});

test('a blob file of version 2 has the whole ID of its fragment', async () => {
  const bytes = await readFile(join(folderOf('device-6'), 'blobs/000000/0000000002.blob'));
  expect(bytes.readUInt16LE(8)).toBe(2);
  expect(decodeBlobHeader(bytes)).toMatchObject({ ...goldenFragment.key, length: 20_000 });
});

test("a blob file's header describes its content", async () => {
  const path = join(import.meta.dirname, 'device-1/blobs/000000/0000000001.blob');
  const header = decodeBlobHeader(await readFile(path));
  expect(header).toMatchObject({ id: goldenBlobs[1]?.key.id, hash: 2, length: 70_000 });
  expect(header?.table.length).toBe(8);
});
