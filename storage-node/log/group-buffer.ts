/**
 * The records of one group commit, in aligned memory. They start at the offset that the log's end is expected to have in its block, so that
 * direct I/O needs no copy of them.
 */
import { alignedPool, directBlockBytes, giveBack } from '#common';

/** Small, so that the writes of an idle machine make no huge page resident. */
const memoryBytesMin = 32 * 1024;

/** Room for the log's partial block before the records. The memory ends with a block, so padding needs none. */
export const leadBytesMax: number = directBlockBytes;

export function wholeBlocks(bytes: number): number {
  return Math.ceil(bytes / directBlockBytes) * directBlockBytes;
}

export class GroupBuffer {
  /** Holds old data of any tenant outside the records. */
  memory: Buffer;
  /** Of the records. */
  length = 0;
  private start: number;

  /** Both are estimates: the group's offset in its log file, and its length. */
  constructor(expected: { readonly offset: number; readonly length: number }) {
    this.start = expected.offset % directBlockBytes;
    this.memory = memoryFor(expected.length);
  }

  /** Returns where in `memory` the next record goes. The caller then adds to `length`. */
  reserve(bytes: number): number {
    const end = this.start + this.length;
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

  /** Whole blocks: `lead`, which is shorter than one, the records, and zeroes. */
  blocksAfter(lead: Buffer): Buffer {
    const { memory, start, length } = this;
    if (start !== lead.length) memory.copyWithin(lead.length, start, start + length);
    this.start = lead.length;
    memory.set(lead);
    const end = lead.length + length;
    return memory.fill(0, end, wholeBlocks(end)).subarray(0, wholeBlocks(end));
  }

  /** Nothing may be writing it any more. */
  release(): void {
    giveBack(this.memory);
  }
}

/** Powers of two, since each size takes a slab of the pool. */
function memoryFor(length: number): Buffer {
  let bytes = memoryBytesMin;
  while (bytes < leadBytesMax + length) bytes *= 2;
  return alignedPool.take(bytes);
}
