/**
 * Reused memory with a count of its filled bytes. What follows them is old data of any tenant.
 *
 * Invariant: only an append or a completed read raises the count, and `finish` returns no more.
 */
import type { Buffer } from 'node:buffer';
import { assert } from '../failure.ts';
import { giveBack, type LentBuffers, shareLoan } from '../lent-buffers.ts';
import type { AlignedPool } from './aligned-pool.ts';

export class Filling {
  private readonly memory: Buffer;
  private filledBytes = 0;

  /** The finished view is lent. */
  static aligned(pool: AlignedPool, bytes: number): Filling {
    return new Filling(pool.take(bytes));
  }

  /** The finished view is not lent, unless it is passed to `lendView`. */
  static spare(pool: LentBuffers, bytes: number): Filling {
    return new Filling(pool.take(bytes).subarray(0, bytes));
  }

  /** Takes over the loan of `memory`, if it has one. */
  constructor(memory: Buffer) {
    this.memory = memory;
  }

  get roomBytes(): number {
    return this.memory.length - this.filledBytes;
  }

  /** Returns the bytes that fit. Data that was read into the space is not copied onto itself. */
  append(data: Buffer, from = 0): number {
    const { memory, filledBytes } = this;
    const count = Math.min(data.length - from, this.roomBytes);
    const isInPlace =
      data.byteOffset + from === memory.byteOffset + filledBytes && data.buffer === memory.buffer;
    if (from === 0 && count === data.length) {
      if (!isInPlace) memory.set(data, filledBytes);
    } else data.copy(memory, filledBytes, from, from + count);
    this.filledBytes += count;
    return count;
  }

  appendText(text: string): void {
    this.filledBytes += this.memory.write(text, this.filledBytes);
  }

  /** The target of a socket read, and never a source. `append` or `noteRead` counts its bytes. */
  space(): Buffer {
    return this.memory.subarray(this.filledBytes);
  }

  /** As `space`, but the memory stays out of its pool until this view has returned too. */
  lendSpace(bytesMax: number): Buffer {
    const { memory, filledBytes } = this;
    return shareLoan(memory, filledBytes, Math.min(memory.length, filledBytes + bytesMax));
  }

  /** `count` is what the read of the space returned. */
  noteRead(count: number): void {
    assert(count >= 0 && count <= this.roomBytes, 'a read stays within its space');
    this.filledBytes += count;
  }

  /** Passes the loan on to a view of the filled bytes. */
  finish(): Buffer {
    if (this.roomBytes === 0) return this.memory;
    const filled = shareLoan(this.memory, 0, this.filledBytes);
    this.drop();
    return filled;
  }

  drop(): void {
    giveBack(this.memory);
  }
}
