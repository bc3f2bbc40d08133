import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withoutHoles } from '#common/system/sparse';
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
