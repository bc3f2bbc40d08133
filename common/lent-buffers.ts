/**
 * A buffer pool for large bodies. V8 marks the whole heap after every 64 MiB of new buffers, which
 * costs more than handling the bodies.
 *
 * 1. A producer takes memory, fills it, and lends a view of it, which is an ordinary Buffer.
 * 2. The last consumer returns that exact view. This is optional: a view that is never returned is
 *    garbage-collected.
 *
 * Invariant: memory has one loan at a time. It returns once, through the lent view or through all
 * of its parts (`lendParts`). Returning any other buffer, including a `subarray`, has no effect.
 */

import { Buffer } from 'node:buffer';
import { assert } from './failure.ts';
import { poison } from './memory/poison.ts';
import { shrinkWhenIdle } from './work/idle-caches.ts';

export interface Lender {
  keep(memory: Buffer): void;
}

interface Loan {
  /** If undefined, the memory is freed. */
  readonly lender: Lender | undefined;
  readonly memory: Buffer;
  views: number;
}

const loans = new WeakMap<Buffer, Loan>();

/** Smaller buffers are not worth pooling. */
const pooledBytesMin = 65_536;
/** Below this size, freeing memory early costs more than it saves. */
const foreignBytesMin = 4096;

export class LentBuffers implements Lender {
  private readonly freeBytesMax: number;
  private readonly free = new Map<number, Buffer[]>();
  private freeBytes = 0;

  /** `freeBytesMax` limits the unused memory in the pool. */
  constructor(freeBytesMax: number) {
    this.freeBytesMax = freeBytesMax;
    shrinkWhenIdle(this);
  }

  shrink(): number {
    const { freeBytes } = this;
    this.free.clear();
    this.freeBytes = 0;
    return freeBytes;
  }

  get unusedBytes(): number {
    return this.freeBytes;
  }

  /**
   * Returns at least `bytes` of old data. For memory that will be sent, use `Filling.spare`
   * instead.
   */
  take(bytes: number): Buffer {
    if (bytes < pooledBytesMin) return Buffer.allocUnsafeSlow(bytes);
    const size = sizeFor(bytes);
    return this.reuse(size) ?? Buffer.allocUnsafeSlow(size);
  }

  /** Returns the view that consumers get and later pass to `giveBack`. */
  lend(memory: Buffer, start: number, end: number): Buffer {
    const view = memory.subarray(start, end);
    if (memory.length >= pooledBytesMin) loans.set(view, { lender: this, memory, views: 1 });
    return view;
  }

  /** Lends exactly this view. Its memory must come from this pool, and have no other user. */
  lendView({ buffer, byteOffset, length }: Buffer): Buffer {
    return this.lend(Buffer.from(buffer), byteOffset, byteOffset + length);
  }

  /** Returns memory that has no loan and no writer to the pool, or frees it if the pool is full. */
  keep(memory: Buffer): void {
    const size = memory.length;
    if (size < pooledBytesMin) return;
    assert(!this.free.get(size)?.includes(memory), 'memory returns to its pool once');
    if (this.freeBytes + size > this.freeBytesMax) this.evictFor(size);
    if (this.freeBytes + size > this.freeBytesMax) {
      letGo(memory);
      return;
    }
    poison(memory);
    const same = this.free.get(size);
    if (same === undefined) this.free.set(size, [memory]);
    else same.push(memory);
    this.freeBytes += size;
  }

  /** Marks the size as most recently used. */
  private reuse(size: number): Buffer | undefined {
    const same = this.free.get(size);
    if (same === undefined) return undefined;
    this.free.delete(size);
    this.free.set(size, same);
    const memory = same.pop();
    assert(memory === undefined || memory.length === size, 'pooled memory is not detached');
    if (memory !== undefined) this.freeBytes -= size;
    return memory;
  }

  /** Evicts the least recently used sizes. */
  private evictFor(size: number): void {
    for (const [other, unused] of this.free) {
      if (other === size) continue;
      while (unused.length > 0 && this.freeBytes + size > this.freeBytesMax) {
        const memory = unused.pop();
        if (memory !== undefined) letGo(memory);
        this.freeBytes -= other;
      }
      if (unused.length > 0) return;
      this.free.delete(other);
    }
  }
}

/**
 * Lends memory from elsewhere, such as a socket read, and frees it on return. Memory that is shared
 * with other buffers or is already lent stays as it is.
 */
export function lendForeign(memory: Buffer): Buffer {
  const isWhole = memory.length === memory.buffer.byteLength;
  if (memory.length >= foreignBytesMin && isWhole && !loans.has(memory))
    loans.set(memory, { lender: undefined, memory, views: 1 });
  return memory;
}

/** Lends a view of memory that returns to `lender`. */
export function lendFor(lender: Lender, memory: Buffer, start: number, end: number): Buffer {
  const view = memory.subarray(start, end);
  loans.set(view, { lender, memory, views: 1 });
  return view;
}

/**
 * A second view of a loan, or a plain `subarray`. The memory returns when all views have been
 * returned.
 */
export function shareLoan(view: Buffer, start = 0, end = view.length): Buffer {
  const shared = view.subarray(start, end);
  const loan = loans.get(view);
  if (loan === undefined) return shared;
  loan.views += 1;
  loans.set(shared, loan);
  return shared;
}

/** `Buffer.concat`, without the copy of a single chunk. */
export function joinChunks(chunks: readonly Buffer[]): Buffer {
  const [first] = chunks;
  return chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks);
}

export function isLent(view: Buffer): boolean {
  return loans.has(view);
}

/** For a holder that never returns its view: copies the view if it is lent. */
export function copyIfLent(view: Buffer): Buffer {
  return loans.has(view) ? Buffer.from(view) : view;
}

/** Replaces the loan of `whole` with loans of its parts. `whole` must not be used again. */
export function lendParts(whole: Buffer, parts: readonly Buffer[]): void {
  const loan = loans.get(whole);
  if (loan === undefined || parts.includes(whole)) return;
  loans.delete(whole);
  loan.views += parts.length;
  for (const part of parts) loans.set(part, loan);
  returned(loan);
}

/** Ends the loan. The view must not be used afterwards. */
export function giveBack(view: Buffer): void {
  const loan = loans.get(view);
  if (loan === undefined) return;
  loans.delete(view);
  returned(loan);
}

function returned(loan: Loan): void {
  assert(loan.views > 0, 'a loan ends once');
  loan.views -= 1;
  if (loan.views > 0) return;
  if (loan.lender !== undefined) loan.lender.keep(loan.memory);
  else letGo(loan.memory);
}

/** Detaches the memory, which empties all its views. */
function letGo(memory: Buffer): void {
  if (memory.buffer instanceof ArrayBuffer) memory.buffer.transfer(0);
}

/** Few size classes make reuse likely. They are close, because a view pins its whole buffer. */
function sizeFor(bytes: number): number {
  return Math.ceil(bytes / pooledBytesMin) * pooledBytesMin;
}
