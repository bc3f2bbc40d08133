/**
 * Digests of a snapshot's content, for comparison with another region. The stored checksums cannot
 * serve: they cover blocks of the log, whose order, compression and key differ between regions.
 */
import { createHash } from 'node:crypto';
import { isFailure } from '#common';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import type { ChangedRange } from './changed-ranges.ts';

export interface ChunkDigests {
  /** Where the next window begins. It is the requested end if the volume has no more data. */
  readonly end: number;
  /** The offsets of the chunks that are not all zeros, ascending. */
  readonly chunks: readonly number[];
  /** 16 bytes for each of `chunks`. */
  readonly digests: Buffer;
  /** The offsets of the chunks that cannot be read. */
  readonly damaged: readonly number[];
}

/** The chunk size and the digest are part of the protocol between regions. */
const chunkBytes = 64 * 1024;
const digestBytes = 16;
/** 256 MiB. */
const windowChunksMax = 4096;
const readsInFlightMax = 16;
const holeBytesMax = 2 ** 30;
const zeros = Buffer.alloc(chunkBytes);

/**
 * `offset` is a multiple of the chunk size. Holes cost nothing, and have the same result as written
 * zeros.
 */
export async function digestChunks(
  point: ReadOnlyVolume,
  range: { readonly offset: number; readonly end: number },
): Promise<ChunkDigests> {
  const { allocated, end } = planWindow(point, range);
  const chunks: number[] = [];
  const digests: Buffer[] = [];
  const damaged: number[] = [];
  while (allocated.length > 0) {
    const reads = allocated
      .splice(0, readsInFlightMax)
      .map(async (offset) => ({ offset, data: await readChunk(point, offset) }));
    for (const { offset, data } of await Promise.all(reads)) {
      if (data === undefined) damaged.push(offset);
      else if (!data.equals(zeros)) {
        chunks.push(offset);
        digests.push(createHash('sha256').update(data).digest().subarray(0, digestBytes));
      }
    }
  }
  return { end, chunks, digests: Buffer.concat(digests), damaged };
}

function planWindow(
  point: ReadOnlyVolume,
  { offset, end }: { readonly offset: number; readonly end: number },
): { readonly allocated: number[]; readonly end: number } {
  const allocated: number[] = [];
  for (let at = offset; at < Math.min(end, point.sizeBytes);) {
    if (allocated.length === windowChunksMax) return { allocated, end: at };
    const restBytes = point.sizeBytes - at;
    if (point.isHole(at, Math.min(chunkBytes, restBytes))) {
      const holeBytes = point.allocation(at, Math.min(holeBytesMax, restBytes), 1)[0]?.bytes ?? 0;
      at += Math.max(chunkBytes, holeBytes - (holeBytes % chunkBytes));
    } else {
      allocated.push(at);
      at += chunkBytes;
    }
  }
  return { allocated, end };
}

/** Undefined if the chunk's data is damaged or lost. The last chunk is padded with zeros. */
async function readChunk(point: ReadOnlyVolume, offset: number): Promise<Buffer | undefined> {
  const data = Buffer.alloc(chunkBytes);
  try {
    await point.read(offset, Math.min(chunkBytes, point.sizeBytes - offset), data, 0);
    return data;
  } catch (error) {
    if (isFailure(error, 'corrupt') || isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

/** The data and holes of whole chunks. What lies beyond the volume's end is a hole. */
export async function* rangesOfChunks(
  point: ReadOnlyVolume,
  chunks: readonly number[],
): AsyncIterable<ChangedRange> {
  for (const start of chunks) {
    const length = Math.min(chunkBytes, point.sizeBytes - start);
    let offset = start;
    for (const { bytes, hole } of length > 0 ? point.allocation(start, length, chunkBytes) : []) {
      yield { offset, length: bytes, hole };
      offset += bytes;
    }
    if (length < chunkBytes) yield { offset, length: start + chunkBytes - offset, hole: true };
  }
}
