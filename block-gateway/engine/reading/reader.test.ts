import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { AgedVolume, page } from '../../testing/aged-volume.ts';
import { EngineFixture, volumeId } from '../../testing/engine-fixture.ts';
import { putCheckpoint, rawCheckpoint, rawContent } from '../map/raw-checkpoint.ts';
import { ReadOnlyVolume } from './read-only-volume.ts';

const pages = 1024;
const uncleaned = { reclaimDeadShare: 0.95 };

/** Its cache is full. */
async function reopened(aged: AgedVolume): Promise<void> {
  await aged.reopen();
  await aged.volume.read(aged.sizeBytes - 64 * page, 64 * page, Buffer.alloc(64 * page), 0);
}

test('a page is read by itself, and its block is cached at the second miss', async () => {
  const aged = await AgedVolume.filled(pages, uncleaned);
  await reopened(aged);
  const data = Buffer.alloc(page);
  const before = aged.io.readBytes;
  await aged.volume.read(21 * page, page, data, 0);
  expect([aged.io.readBytes - before, data.readUInt32LE(0)]).toEqual([page, aged.stamps[21]]);
  expect(aged.volume.readNow(23 * page, page, data, 0)).toBe(false);
  await aged.volume.read(23 * page, page, data, 0);
  expect(aged.volume.readNow(25 * page, page, data, 0)).toBe(true);
  expect(data.readUInt32LE(0)).toBe(aged.stamps[25]);
});

test('a request takes one read for each segment, in whatever order it was written', async () => {
  const aged = await AgedVolume.filled(pages, uncleaned);
  let next = 0;
  await aged.overwrite(64, () => (next++ * 7) % 128);
  await reopened(aged);
  const before = aged.io.reads;
  await aged.volume.read(0, 128 * page, Buffer.alloc(128 * page), 0);
  expect(aged.io.reads - before).toBe(3);
});

test('a sequential read fetches each scattered page once, and not its block', async () => {
  const aged = await AgedVolume.filled(pages, { ...uncleaned, cacheBytes: 160 * page });
  let next = 0;
  await aged.overwrite(256, () => (next++ * 148) % pages);
  await aged.reopen();
  await aged.scan();
  const before = aged.io.readBytes;
  const { wrong, reads } = await aged.scan();
  expect(wrong).toEqual([]);
  expect(reads).toBeLessThan(256 + pages / 16);
  expect(aged.io.readBytes - before).toBeLessThan(2.5 * aged.sizeBytes);
});

test('a read whose prefetch has failed fetches the data itself', async () => {
  const aged = await AgedVolume.filled(pages, uncleaned);
  await reopened(aged);
  const { blobs } = aged.world.store;
  const { read } = blobs;
  blobs.read = async () => Buffer.alloc(0);
  aged.volume.prefetch(5 * page, page);
  blobs.read = read;
  const data = Buffer.alloc(page);
  await aged.volume.read(5 * page, page, data, 0);
  expect(data.readUInt32LE(0)).toBe(aged.stamps[5]);
});

test.each([
  { depth: 4, isCached: false },
  { depth: 1, isCached: true },
])('long sequential reads enter the cache only if the guest queues none: $depth', async (row) => {
  const aged = await AgedVolume.filled(4 * pages, { ...uncleaned, cacheBytes: 2 * pages * page });
  await aged.reopen();
  const length = 128 * page;
  const read = async (at: number) => {
    const data = Buffer.alloc(length);
    if (!aged.volume.readNow(at * length, length, data, 0))
      await aged.volume.read(at * length, length, data, 0);
    expect(data.readUInt32LE(page)).toBe(aged.stamps[128 * at + 1]);
  };
  for (let at = 0; at < 12; at += row.depth)
    await Promise.all(Array.from({ length: row.depth }, (_, next) => read(at + next)));
  expect(aged.volume.readNow(10 * length, page, Buffer.alloc(page), 0)).toBe(row.isCached);
});

test('a volume whose object has the same blob several times reads as that object', async () => {
  const world = new EngineFixture();
  const { context } = await world.engine();
  const part = seededRandom(1).bytes(64 * page);
  const blob = await context.blobs.put([part]);
  const content = rawContent([blob, blob, blob, blob]);
  if (content === undefined) throw new Error('The blobs are not whole sectors');
  const encoded = rawCheckpoint({ id: volumeId, epoch: 1 }, content);
  await putCheckpoint(context, volumeId, encoded);
  const sizeBytes = 4 * part.length;
  const manifest = { checkpoint: encoded.checkpoint, tail: [] };
  const point = { volumeId, sizeBytes, manifest, encryption: undefined };
  const volume = await ReadOnlyVolume.open(context, point);
  const data = Buffer.alloc(sizeBytes, 'stale');
  await volume.read(0, sizeBytes, data, 0);
  expect(data.equals(Buffer.concat([part, part, part, part]))).toBe(true);
});

test('a read fails if the write buffer, the cache or a fetch copies one byte too few', async () => {
  const aged = await AgedVolume.filled(pages, uncleaned);
  await reopened(aged);
  const { volume } = aged;
  const [whole, short] = [Buffer.alloc(16 * page), Buffer.alloc(16 * page - 1)];
  const { length } = whole;
  await expect(volume.read(0, length, short, 0)).rejects.toThrow(
    withCode('invariant-broken', 'whole length'),
  );

  for (let turn = 0; turn < 2; turn++) await volume.read(0, length, whole, 0);
  expect(volume.readNow(0, length, whole, 0)).toBe(true);
  expect(() => volume.readNow(0, length, short, 0)).toThrow(
    withCode('invariant-broken', 'whole length'),
  );
  await expect(volume.read(0, length, short, 0)).rejects.toThrow(
    withCode('invariant-broken', 'whole length'),
  );

  await volume.write(0, whole, 0, page);
  expect(() => volume.readNow(0, page, short.subarray(0, page - 1), 0)).toThrow(
    withCode('invariant-broken', 'whole length'),
  );
});
