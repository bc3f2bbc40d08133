/** Fills a new volume from a stream, skipping zeroes. */

import { Failure } from '#common';
import { lengthOfRun, type SparseBytes } from '#common/system/sparse';
import { pageBytes } from '../engine/units.ts';
import type { Volume } from '../engine/volume.ts';

const chunkBytes = 1024 * 1024;
const zeros = Buffer.alloc(chunkBytes);

/** Returns the source's length. Fails with `image-too-large` if it exceeds the volume. */
export async function fillVolume(volume: Volume, source: SparseBytes): Promise<number> {
  const gathered = Buffer.alloc(chunkBytes);
  let filled = 0;
  let offset = 0;
  const emit = async () => {
    await writeChunk(volume, offset, gathered, filled);
    offset += filled;
    filled = 0;
  };
  for await (const bytes of source) {
    const length = lengthOfRun(bytes);
    if (offset + filled + length > volume.sizeBytes) {
      throw new Failure(
        'invalid',
        'image-too-large',
        'The image is larger than the volume. Request a larger size',
        {
          facts: { sizeBytes: volume.sizeBytes },
        },
      );
    }
    for (let at = 0; at < length;) {
      if (typeof bytes === 'number' && filled === 0) {
        const skipped = Math.floor((length - at) / chunkBytes) * chunkBytes;
        offset += skipped;
        at += skipped;
      }
      const count = Math.min(chunkBytes - filled, length - at);
      if (typeof bytes === 'number') gathered.fill(0, filled, filled + count);
      else bytes.copy(gathered, filled, at, at + count);
      filled += count;
      at += count;
      if (filled === chunkBytes) await emit();
    }
  }
  const total = offset + filled;
  // An image may end inside a sector, which is padded with zeros.
  const padded = Math.min(Math.ceil(filled / 512) * 512, chunkBytes);
  gathered.fill(0, filled, padded);
  filled = padded;
  if (filled > 0) await emit();
  return total;
}

async function writeChunk(
  volume: Volume,
  offset: number,
  chunk: Buffer,
  length: number,
): Promise<void> {
  if (isZero(chunk, 0, length)) return;
  for (let at = 0; at < length;) {
    let end = at;
    while (end < length && !isZero(chunk, end, Math.min(end + pageBytes, length))) end += pageBytes;
    const until = Math.min(end, length);
    if (until > at) await volume.write(offset + at, chunk, at, until - at);
    at = until === at ? at + pageBytes : until;
  }
}

function isZero(bytes: Buffer, from: number, until: number): boolean {
  return bytes.compare(zeros, 0, until - from, from, until) === 0;
}
