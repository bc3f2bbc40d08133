/** With one replica, no single bad block keeps a volume from opening. */
import { expect, test } from 'vitest';
import { Failure, isFailure } from '#common';
import { EngineFixture, smallSettings, volumeId } from '../../testing/engine-fixture.ts';
import type { MemoryStore } from '../../testing/memory-store.ts';
import { cacheBlockBytes, pageBytes } from '../units.ts';

const settings = { ...smallSettings, segmentBytes: 256 * 1024 };
/** Each becomes a segment, which is smaller or just larger than two blocks of checksums. */
const writes = [512, 4096, 72 * 1024, 128 * 1024].map((bytes, at) => ({
  offset: at * settings.segmentBytes,
  data: Buffer.alloc(bytes, at + 1),
}));

async function written() {
  const world = new EngineFixture({ settings });
  world.store.keepOneReplica();
  await world.addVolume(writes.length * settings.segmentBytes);
  const volume = await (await world.engine()).open(volumeId);
  for (const { offset, data } of writes) {
    await volume.write(offset, data, 0, data.length);
    await world.clock.advance(settings.writeBackMs);
  }
  return { world, volume };
}

/** As in a device's log, the blobs follow each other, and a checksum covers 64 KiB of a blob. */
function damage({ contents, blobs }: MemoryStore, badAt: number): void {
  const ranges = new Map<string, { from: number; until: number }>();
  let start = 0;
  for (const [id, { length }] of contents) {
    const [from, until] = [Math.max(0, badAt - start), Math.min(length, badAt + pageBytes - start)];
    if (from < until) ranges.set(id, { from, until });
    start += length;
  }
  const { read } = blobs;
  const blockOf = (offset: number) => Math.floor(offset / cacheBlockBytes);
  blobs.read = async (id, offset, length) => {
    const [bytes, bad] = [await read(id, offset, length), ranges.get(id)];
    if (bad === undefined) return bytes;
    const end = offset + bytes.length;
    const isHit =
      blockOf(offset) <= blockOf(bad.until - 1) && blockOf(bad.from) <= blockOf(end - 1);
    if (!isHit && end < (contents.get(id)?.length ?? 0)) return bytes;
    throw new Failure('corrupt', 'blob-corrupt', 'The blob is corrupt');
  };
}

test.each(['crash', 'close'])('a volume opens after a %s, whichever block is bad', async (end) => {
  const { world, volume } = await written();
  if (end === 'close') await volume.close();
  const storedBytes = Buffer.concat([...world.store.contents.values()]).length;
  for (let badAt = 0; badAt < storedBytes; badAt += pageBytes / 2) {
    const store = world.store.survivors();
    damage(store, badAt);
    const opened = await (await new EngineFixture({ store, settings }).engine()).open(volumeId);
    let lostCount = 0;
    for (const { offset, data } of writes) {
      const read = Buffer.alloc(data.length);
      try {
        await opened.read(offset, read.length, read, 0);
        expect(read.equals(data)).toBe(true);
      } catch (error) {
        if (!isFailure(error, 'corrupt')) throw error;
        lostCount++;
      }
    }
    expect(lostCount, `bad block at ${badAt}`).toBeLessThanOrEqual(1);
  }
});

test('the spares of a header are deleted with its segment', async () => {
  const { world, volume } = await written();
  await volume.zero(0, writes.length * settings.segmentBytes);
  await volume.close();
  const headers = [...world.store.contents.values()].filter((blob) => blob.includes('PVSG'));
  expect(headers).toEqual([]);
});
