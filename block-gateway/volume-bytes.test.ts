import { Buffer } from 'node:buffer';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { withoutHoles } from '#common/system/sparse';
import { startVolumesFixture } from './testing/volumes-fixture.ts';
import { readVolume } from './volume-bytes.ts';
import type { VolumesOfGateway } from './volumes/volumes.ts';

test('reads unaligned ranges of a volume', async () => {
  const content = seededRandom(1).bytes(3 * 2 ** 20 + 512);
  const holeEnd = 2 * 2 ** 20 + 1_024;
  content.fill(0, 2 ** 20, holeEnd);
  const volume = {
    isHole: (offset: number, length: number) => offset >= 2 ** 20 && offset + length <= holeEnd,
    allocation: (offset: number, length: number) => [
      { bytes: Math.min(length, holeEnd - offset), hole: true },
    ],
    read: async (offset: number, length: number, into: Buffer, at: number) => {
      expect([offset % 512, length % 512, offset + length <= content.length]).toEqual([0, 0, true]);
      content.copy(into, at, offset, offset + length);
    },
  };
  const volumes = { openReadOnly: async () => ({ volume, release: async () => {} }) };
  for (const [offset, length] of [
    [0, content.length],
    [0, 60_000],
    [1, 1],
    [511, 2],
    [700, 2 ** 20],
    [2 ** 20 - 1, 2 ** 20 + 2],
    [content.length - 3, 3],
    [5, 0],
    [2 ** 20 + 7, 900],
    [2 ** 20 + 7, 2 ** 21],
  ] as const) {
    const parts: Buffer[] = [];
    const read = readVolume(volumes as unknown as VolumesOfGateway, 'v', { offset, length });
    for await (const part of withoutHoles(read)) parts.push(part);
    const found = Buffer.concat(parts);
    expect(found.equals(content.subarray(offset, offset + length)), `${offset}`).toBe(true);
  }
});

test('an uncached read notices lost blobs that an open clone keeps in the cache', async () => {
  const { volumes, store, close } = await startVolumesFixture();
  onTestFinished(close);
  const length = 2 ** 20;
  const content = seededRandom(1).bytes(length);
  const image = { name: 'image', project: 'p', sizeBytes: length, sealed: true };
  const { id } = await volumes.create({ ...image, from: { stream: Readable.from([content]) } });
  const segments = [...store.contents].filter(([, bytes]) => bytes.length >= length / 2);
  const clone = await volumes.create({ name: 'disk', project: 'p', from: { volume: id } });
  const { release } = await volumes.open(clone.id);
  const isWhole = async (uncached: boolean) => {
    const read = withoutHoles(readVolume(volumes, id, { offset: 0, length, uncached }));
    return Buffer.concat(await Readable.from(read).toArray()).equals(content);
  };
  expect([await isWhole(true), await isWhole(false)]).toEqual([true, true]);
  for (const [blobId] of segments) store.contents.delete(blobId);
  expect(await isWhole(false)).toBe(true);
  await expect(isWhole(true)).rejects.toThrow(Failure);
  release();
});
