/** Splits data into segments and runs, and computes the parity, without copying the data. */
import { alignedPool } from '#common';
import { bytesOf } from '../blobs/blob-key.ts';
import type { Code } from './code.ts';
import type { BufferList } from './kernel.ts';
import { runBytes, segmentBytes } from './layout.ts';
import { ReedSolomon } from './reed-solomon.ts';

const coders = new Map<string, ReedSolomon>();

export function coderOf({ k, m }: Code): ReedSolomon {
  const name = `${k}+${m}`;
  const known = coders.get(name) ?? new ReedSolomon(k, m);
  coders.set(name, known);
  return known;
}

const zeroes = Buffer.alloc(4096);

/** Below this size, a loan costs more than an allocation. */
const pooledBytesMin = 16_384;

/** Lends memory from which a device can write without a copy. */
export const takeFragmentMemory = (bytes: number): Buffer =>
  bytes < pooledBytesMin ? Buffer.allocUnsafeSlow(bytes) : alignedPool.take(bytes);

/** The parity, which follows the k data runs, is lent. */
export function encodeSegment(code: Code, segment: BufferList): BufferList[] {
  const run = runBytes(code, bytesOf(segment));
  const cutter = new ChunkSplitter(segment);
  const data = Array.from({ length: code.k }, () => cutter.take(run));
  const parity = coderOf(code).encode(data, run, takeFragmentMemory);
  return [
    ...data.map((pieces) => padded(pieces, run - bytesOf(pieces))),
    ...parity.map((bytes) => [bytes]),
  ];
}

function padded(pieces: Buffer[], missing: number): BufferList {
  for (let left = missing; left > 0; left -= zeroes.length)
    pieces.push(zeroes.subarray(0, Math.min(left, zeroes.length)));
  return pieces;
}

export class ChunkSplitter {
  private readonly chunks: BufferList;
  private chunk = 0;
  private offset = 0;

  constructor(chunks: BufferList) {
    this.chunks = chunks;
  }

  /** Returns fewer bytes at the end. */
  take(bytes: number): Buffer[] {
    const taken: Buffer[] = [];
    for (let left = bytes; left > 0;) {
      const chunk = this.chunks[this.chunk];
      if (chunk === undefined) break;
      const piece = chunk.subarray(this.offset, this.offset + left);
      if (piece.length > 0) taken.push(piece);
      left -= piece.length;
      this.offset += piece.length;
      if (this.offset < chunk.length) continue;
      this.chunk += 1;
      this.offset = 0;
    }
    return taken;
  }
}

export function* segmentsOf(chunks: BufferList): Generator<BufferList> {
  const cutter = new ChunkSplitter(chunks);
  for (let left = bytesOf(chunks); left > 0; left -= segmentBytes) yield cutter.take(segmentBytes);
}
