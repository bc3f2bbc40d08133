/**
 * A buffer pool for large bodies. V8 marks the whole heap after every 64 MiB of new buffers, which costs more than handling the bodies.
 *
 * 1. A producer takes memory, fills it, and lends a view of it, which is an ordinary Buffer.
 * 2. The last consumer returns that exact view. This is optional: a view that is never returned is garbage-collected.
 *
 * Invariant: memory has one loan at a time. It returns once, through the lent view or through all of its parts (`lendParts`).
 * Returning any other buffer, including a `subarray`, has no effect.
 */

import { Buffer } from 'node:buffer';
import { assert } from './failure.ts';
import { shrinkWhenIdle } from './work/idle-caches.ts';

/** To whom memory comes back. */
export interface Lender {
  keep(memory: Buffer): void;
}

interface Loan {
  /** Undefined: the memory is let go. */
  readonly lender: Lender | undefined;
  readonly memory: Buffer;
  /** Views that have not come back. */
  views: number;
}

const loans = new WeakMap<Buffer, Loan>();

/** Below this, memory is not worth keeping. */
const pooledBytesMin = 65_536;
/** Below this, letting memory go costs more than it saves. */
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

  /** Memory of at least so many bytes, with anything in it. */
  take(bytes: number): Buffer {
    if (bytes < pooledBytesMin) return Buffer.allocUnsafeSlow(bytes);
    const size = sizeFor(bytes);
    return this.reuse(size) ?? Buffer.allocUnsafeSlow(size);
  }

  /** The view of it that is handed out, and may be given back. */
  lend(memory: Buffer, start: number, end: number): Buffer {
    const view = memory.subarray(start, end);
    if (memory.length >= pooledBytesMin) loans.set(view, { lender: this, memory, views: 1 });
    return view;
  }

  /** What was taken, when it was not lent and nobody can write to it any more. What there is no space for is let go. */
  keep(memory: Buffer): void {
    const size = memory.length;
    if (size < pooledBytesMin) return;
    assert(!this.free.get(size)?.includes(memory), 'memory returns to its pool once');
    if (this.freeBytes + size > this.freeBytesMax) this.evictFor(size);
    if (this.freeBytes + size > this.freeBytesMax) {
      letGo(memory);
      return;
    }
    const same = this.free.get(size);
    if (same === undefined) this.free.set(size, [memory]);
    else same.push(memory);
    this.freeBytes += size;
  }

  /** A size that was asked for becomes the one that is forgotten last. */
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

  /** What is asked for now is worth more space than what was asked for once. */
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
 * Memory that somebody else made, for instance Node for what a socket received: lent as it is, let go when it is given back.
 * Nothing is lent that shares its memory with other buffers, or that somebody lends already.
 */
export function lendForeign(memory: Buffer): Buffer {
  const isWhole = memory.length === memory.buffer.byteLength;
  if (memory.length >= foreignBytesMin && isWhole && !loans.has(memory))
    loans.set(memory, { lender: undefined, memory, views: 1 });
  return memory;
}

/** A view of memory that came from elsewhere, and goes back there. */
export function lendFor(lender: Lender, memory: Buffer, start: number, end: number): Buffer {
  const view = memory.subarray(start, end);
  loans.set(view, { lender, memory, views: 1 });
  return view;
}

/** Another view of the same loan, for a second holder. The memory returns when all views have. Of memory that is not lent, a plain `subarray`. */
export function shareLoan(view: Buffer, start = 0, end = view.length): Buffer {
  const shared = view.subarray(start, end);
  const loan = loans.get(view);
  if (loan === undefined) return shared;
  loan.views += 1;
  loans.set(shared, loan);
  return shared;
}

export function isLent(view: Buffer): boolean {
  return loans.has(view);
}

/** For a holder that cannot tell when it is done: a copy if the view is lent, otherwise the view itself. */
export function unlent(view: Buffer): Buffer {
  return loans.has(view) ? Buffer.from(view) : view;
}

/** From now on nobody looks at `whole` itself, only at these parts of it; when all are given back, so is the whole. */
export function lendParts(whole: Buffer, parts: readonly Buffer[]): void {
  const loan = loans.get(whole);
  if (loan === undefined || parts.includes(whole)) return;
  loans.delete(whole);
  loan.views += parts.length;
  for (const part of parts) loans.set(part, loan);
  returned(loan);
}

/** Says that nobody looks at this buffer any more; it must not be touched after. */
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

/** Takes the memory away from all its views, which are empty after. */
function letGo(memory: Buffer): void {
  if (memory.buffer instanceof ArrayBuffer) memory.buffer.transfer(0);
}

/** Few sizes, so that what one read leaves fits the next; near enough, because a view that is kept keeps all of it. */
function sizeFor(bytes: number): number {
  return Math.ceil(bytes / pooledBytesMin) * pooledBytesMin;
}
