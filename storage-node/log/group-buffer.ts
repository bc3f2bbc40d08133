/** The records of a group commit, aligned like the log's end so that direct I/O needs no copy. */
import { alignedPool, directBlockBytes, giveBack } from '#common';

/** Small, so that the writes of an idle machine make no huge page resident. */
const memoryBytesMin = 32 * 1024;

const largeRecordBytesMin = 96 * 1024;

/**
 * Space for the last, partial block of the log. The memory is block-aligned, so padding needs none.
 */
export const leadBytesMax: number = directBlockBytes;

export function wholeBlocks(bytes: number): number {
  return Math.ceil(bytes / directBlockBytes) * directBlockBytes;
}

export class GroupBuffer {
  /** Outside the records, it holds stale data of any tenant. */
  memory: Buffer;
  length = 0;
  /** The bytes of the group that are in large records. */
  largeBytes = 0;
  private start: number;

  /** `expected` estimates the group's offset in its log file, and its length. */
  constructor(expected: { readonly offset: number; readonly length: number }) {
    this.start = expected.offset % directBlockBytes;
    this.memory = memoryFor(expected.length);
  }

  /** Returns the next record's offset in `memory`. The caller then adds to `length`. */
  reserve(bytes: number): number {
    const end = this.start + this.length;
    if (bytes >= largeRecordBytesMin) this.largeBytes += bytes;
    if (leadBytesMax + this.length + bytes > this.memory.length) {
      const larger = memoryFor(this.length + bytes);
      this.memory.copy(larger, this.start, this.start, end);
      giveBack(this.memory);
      this.memory = larger;
    }
    return end;
  }

  get records(): Buffer {
    return this.memory.subarray(this.start, this.start + this.length);
  }

  /** Returns whole blocks: `lead`, which is shorter than a block, the records, and zeroes. */
  blocksAfter(lead: Buffer): Buffer {
    const { memory, start, length } = this;
    if (start !== lead.length) memory.copyWithin(lead.length, start, start + length);
    this.start = lead.length;
    memory.set(lead);
    const end = lead.length + length;
    return memory.fill(0, end, wholeBlocks(end)).subarray(0, wholeBlocks(end));
  }

  /** Call only when no write is in flight. */
  release(): void {
    giveBack(this.memory);
  }
}

/** Sizes are powers of two, since each size takes a slab of the pool. */
function memoryFor(length: number): Buffer {
  let bytes = memoryBytesMin;
  while (bytes < leadBytesMax + length) bytes *= 2;
  return alignedPool.take(bytes);
}
