import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { AgedVolume, page } from '../../testing/aged-volume.ts';

const pages = 1024;

/** A fragmented volume whose blobs are in the page cache as `isCached` says. */
async function fragmented(isCached: () => boolean): Promise<AgedVolume> {
  const aged = await AgedVolume.filled(pages, { reclaimDeadShare: 0.95 });
  await aged.overwrite(pages / 8);
  const { blobs, contents } = aged.world.store;
  blobs.local = (id) => ({
    readNow: (offset, length) => {
      const bytes = contents.get(id)?.subarray(offset, offset + length);
      return isCached() && bytes?.length === length ? bytes : undefined;
    },
  });
  await aged.reopen();
  return aged;
}

test('data in the page cache is read without waiting, and without read-ahead', async () => {
  const aged = await fragmented(() => true);
  expect(await aged.scan()).toEqual({ wrong: [], reads: 0 });
  expect(aged.volume.readNow(page, page, Buffer.alloc(page), 0)).toBe(true);
});

test("a segment's pieces share reads, although overwrites lie between them", async () => {
  let reads = 0;
  const aged = await fragmented(() => ++reads > 0);
  const whole = Buffer.alloc(aged.sizeBytes);
  reads = 0;
  await aged.volume.read(0, whole.length, whole, 0);
  // With a read for each piece, every overwrite would add two.
  expect(reads).toBeLessThan(pages / 16);
});

test('any range is right, whichever of its pieces are in the page cache', async () => {
  const random = seededRandom(1);
  let cachedShare = 0;
  const aged = await fragmented(() => random.below(4) < cachedShare);
  const whole = Buffer.alloc(aged.sizeBytes);
  await aged.volume.read(0, whole.length, whole, 0);
  await aged.reopen();
  for (let count = 0; count < 200; count++) {
    cachedShare = 4 - (count % 3);
    const length = 512 * (1 + random.below(count % 4 === 0 ? 2048 : 32));
    const offset = 512 * random.below((whole.length - length) / 512);
    const seen = Buffer.alloc(length, 0xee);
    if (!aged.volume.readNow(offset, length, seen, 0))
      await aged.volume.read(offset, length, seen, 0);
    expect(seen.equals(whole.subarray(offset, offset + length))).toBe(true);
  }
});

test('a whole block with a wrong trailer is refused', async () => {
  const aged = await AgedVolume.filled(pages);
  const { blobs, contents } = aged.world.store;
  blobs.local = (id) => ({ readNow: (at, length) => contents.get(id)?.subarray(at, at + length) });
  await aged.reopen();
  for (const blob of contents.values()) if (blob.length > 65_536) blob.fill(0xee, 30_000, 30_010);
  const seen = Buffer.alloc(65_536);
  expect(aged.volume.readNow(0, seen.length, seen, 0)).toBe(false);
  await expect(aged.volume.read(0, seen.length, seen, 0)).rejects.toThrow(
    withCode('volume-data-corrupt'),
  );
});
