/** Reads a range of a compressed blob's original bytes from the frames that hold it. */
import type { Buffer } from 'node:buffer';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { MemoryBudget } from '#common';
import type { Blobs } from '#quorum';
import { storedLengthOf } from '../rows/blob-entries.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import {
  blobMagic,
  damaged,
  decodeFrameHeader,
  frameBytes,
  frameCountOf,
  frameHeaderBytes,
  indexEntryBytes,
  unpackFrame,
} from './frames.ts';
import { PieceReader } from './piece-reader.ts';

/** The indexes of about 60 GiB of large objects. */
const cacheBytesMax = 4 * 1024 * 1024;
const cacheEntryBytes = 256;
/** One read of a device can hold a whole blob's frames, which must not stall other requests. */
const framesInTurnMax = 64;

export class FrameReader {
  private readonly blobs: Pick<Blobs, 'stream'>;
  private readonly memory: MemoryBudget;
  /** A blob never changes, and its ID is not used again. */
  private readonly indexes = new LRUCache<string, Uint32Array>({
    maxSize: cacheBytesMax,
    sizeCalculation: ({ byteLength }) => byteLength + cacheEntryBytes,
  });

  constructor(blobs: Pick<Blobs, 'stream'>, memory: MemoryBudget) {
    this.blobs = blobs;
    this.memory = memory;
  }

  /** Yields a piece for each frame. The range must not be empty. */
  async *stream(blob: BodyBlob, offset: number, length: number): AsyncGenerator<Buffer, void> {
    const end = offset + length;
    const [first, until] = [Math.floor(offset / frameBytes), frameCountOf(end)];
    const reader = this.open(blob, await this.locate(blob, first, until));
    try {
      if (first === 0 && !blobMagic.equals(await readFrom(reader, blob, blobMagic.length)))
        throw damaged(blob.id, 'magic');
      for (let number = first; number < until; number++) {
        const start = number * frameBytes;
        const original = await readFrame(reader, blob, number);
        this.memory.noteUsed(original.length);
        yield original.subarray(Math.max(0, offset - start), end - start);
        if ((number - first + 1) % framesInTurnMax === 0) await nextTurn();
      }
    } finally {
      await reader.close();
    }
  }

  private open(blob: BodyBlob, [from, to]: readonly [number, number]): PieceReader {
    if (!(from >= 0 && from < to && to <= storedLengthOf(blob))) throw damaged(blob.id, 'index');
    return new PieceReader(this.blobs.stream(blob.id, from, to - from, storedLengthOf(blob)));
  }

  /** The stored range of these frames. Frame 0 includes the magic. A whole blob needs no index. */
  private async locate(blob: BodyBlob, first: number, until: number): Promise<[number, number]> {
    const count = frameCountOf(blob.length);
    const indexAt = storedLengthOf(blob) - count * indexEntryBytes;
    if (first === 0 && until === count) return [0, indexAt];
    const starts = this.indexes.get(blob.id) ?? (await this.readIndex(blob, indexAt));
    return [first === 0 ? 0 : (starts[first] ?? indexAt), starts[until] ?? indexAt];
  }

  private async readIndex(blob: BodyBlob, indexAt: number): Promise<Uint32Array> {
    const length = frameCountOf(blob.length);
    const reader = this.open(blob, [indexAt, storedLengthOf(blob)]);
    try {
      const index = await readFrom(reader, blob, length * indexEntryBytes);
      const starts = new Uint32Array(length);
      for (let at = 0; at < length; at++) starts[at] = index.readUInt32BE(at * indexEntryBytes);
      this.indexes.set(blob.id, starts);
      return starts;
    } finally {
      await reader.close();
    }
  }
}

async function readFrame(reader: PieceReader, blob: BodyBlob, number: number): Promise<Buffer> {
  const length = Math.min(frameBytes, blob.length - number * frameBytes);
  const place = { blobId: blob.id, number, length };
  const header = await readFrom(reader, blob, frameHeaderBytes);
  const { payloadBytes, sum } = decodeFrameHeader(header, place);
  return unpackFrame(await readFrom(reader, blob, payloadBytes), sum, place);
}

async function readFrom(reader: PieceReader, { id }: BodyBlob, length: number): Promise<Buffer> {
  const bytes = await reader.read(length);
  if (bytes === undefined) throw damaged(id, 'truncated');
  return bytes;
}
