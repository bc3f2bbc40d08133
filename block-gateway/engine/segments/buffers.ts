/** The segment buffers that all volumes share. After upload, a buffer serves reads until reused. */
import { assert, type Clock, poison, shrinkWhenIdle, type Timer } from '#common';
import type { Segment } from './segments.ts';

/** A volume that can seal its open segment early when the pool runs out. */
export interface BufferOwner {
  yieldBuffer(): void;
}

/**
 * When the pool allocates a buffer: before it reuses any, so that recent writes are read from
 * memory; only if none is unused; or not at all.
 */
export type Growth = 'early' | 'late' | 'never';

export interface SegmentMemory {
  /** Undefined if memory is exhausted. With `must`, the call always succeeds. */
  make(must: boolean): Buffer | undefined;
  /** The memory must stay valid for readers that still reference it. */
  drop(buffer: Buffer): void;
}

export interface BufferPoolOptions {
  readonly memory: SegmentMemory;
  readonly bufferBytes: number;
  readonly buffersMax: number;
  /** The number of buffers that an idle pool retains. The rest are freed. */
  readonly retainedMax: number;
  /** The pool is idle after this time without an allocation. */
  readonly idleMs: number;
  readonly clock: Clock;
}

/** This many buffers are allocated even without shared memory, so that writes progress. */
const neededMin = 2;
/** A smaller pool fills too abruptly for throttling. */
const gradualMin = 16;
/** Above this pressure the uploader runs at full speed. */
export const busyPressure = 0.5;
const fillingPressure = 0.6;
const storedSpanMs = 4000;

export class BufferPool {
  readonly bufferBytes: number;
  private readonly options: BufferPoolOptions;
  private buffersMax: number;
  private keptMax: number;
  private trimming: Timer | undefined;
  private takenMs = 0;
  allocated = 0;
  /** False from when an idle process empties the pool until a guest reads. */
  expectsReads = true;
  private free: Buffer[] = [];
  private readonly reusable = new Set<Segment>();
  private readonly owners = new Set<BufferOwner>();
  private waiting: (() => void)[] = [];
  /** The bytes uploaded in the last seconds of full-speed uploading. */
  private stored = { bytes: 0, sinceMs: 0 };

  constructor(options: BufferPoolOptions) {
    this.options = options;
    this.bufferBytes = options.bufferBytes;
    this.buffersMax = options.buffersMax;
    this.keptMax = options.retainedMax;
    shrinkWhenIdle(this);
  }

  shrink(): number {
    const { allocated, options } = this;
    if (options.clock.monotonicMs() - this.takenMs >= options.idleMs) this.trim(0);
    if (this.allocated < allocated) this.expectsReads = false;
    return (allocated - this.allocated) * this.bufferBytes;
  }

  /** Whether another buffer would be retained, and is likely to serve reads. */
  get isWorthGrowing(): boolean {
    return this.expectsReads && this.allocated < this.keptMax;
  }

  /** Sets this pool's share of its limits. Throttling frees the buffers that exceed it. */
  resize(share: number): void {
    this.buffersMax = Math.max(neededMin, Math.floor(share * this.options.buffersMax));
    this.keptMax = Math.floor(share * this.options.retainedMax);
    this.trim(this.buffersMax);
    this.trimLater();
    this.wake();
  }

  /** The buffers that hold unstored data. */
  get inUse(): number {
    return this.allocated - this.free.length - this.reusable.size;
  }

  /** The share of `buffersMax` that holds unstored data, from 0 to 1. */
  get pressure(): number {
    return this.inUse / this.buffersMax;
  }

  /** Whether writes should be throttled. */
  get isFilling(): boolean {
    return this.pressure > (this.buffersMax >= gradualMin ? fillingPressure : 1);
  }

  /** The upload rate at full speed, in bytes per millisecond. */
  get storedPerMs(): number {
    const elapsedMs = this.options.clock.monotonicMs() - this.stored.sinceMs;
    return Math.max(this.stored.bytes, this.bufferBytes) / Math.max(1, elapsedMs);
  }

  private noteStored(): void {
    const nowMs = this.options.clock.monotonicMs();
    const { bytes, sinceMs } = this.stored;
    const spanMs = nowMs - sinceMs;
    // At low pressure the uploader pauses, so its rate does not reflect the cluster's.
    if (this.pressure < busyPressure) this.stored = { bytes: 0, sinceMs: nowMs };
    else if (spanMs < storedSpanMs) this.stored.bytes += this.bufferBytes;
    else this.stored = { bytes: bytes / 2 + this.bufferBytes, sinceMs: nowMs - spanMs / 2 };
  }

  join(owner: BufferOwner): void {
    this.owners.add(owner);
  }

  leave(owner: BufferOwner): void {
    this.owners.delete(owner);
  }

  /** Undefined if no buffer is available. At the limit, other volumes then seal their segments. */
  take(owner: BufferOwner, growth: Growth): Buffer | undefined {
    this.takenMs = this.options.clock.monotonicMs();
    // One unused buffer stays, so that writes slow down after `resize` and do not stall.
    this.trim(Math.max(this.buffersMax, this.inUse + 1));
    const spare = this.free.pop();
    if (spare !== undefined) return spare;
    const early = growth === 'early' && this.allocated < this.keptMax ? this.make() : undefined;
    const reused = early === undefined ? this.takeReusable() : undefined;
    if (reused !== undefined) poison(reused);
    if (growth === 'never') return reused;
    const buffer = early ?? reused ?? this.make();
    if (buffer !== undefined) return buffer;
    for (const other of this.owners) if (other !== owner) other.yieldBuffer();
    return undefined;
  }

  /** Makes the buffer of a stored segment available for reuse. */
  keep(segment: Segment): void {
    assert(segment.durable, 'only the buffer of a stored segment may be reused');
    this.noteStored();
    this.reusable.add(segment);
    this.trimLater();
    this.wake();
  }

  giveBack(buffer: Buffer): void {
    assert(!this.free.includes(buffer), 'a segment buffer returns to its pool once');
    poison(buffer);
    this.free.push(buffer);
    this.trimLater();
    this.wake();
  }

  close(): void {
    this.trimming?.cancel();
  }

  private trimLater(): void {
    if (this.allocated <= this.keptMax) return;
    const { clock, idleMs } = this.options;
    this.trimming ??= clock.after(idleMs, () => {
      this.trimming = undefined;
      if (clock.monotonicMs() - this.takenMs < idleMs) this.trimLater();
      else this.trim(this.keptMax);
    });
  }

  /** Frees unused buffers down to `keptMax`. */
  private trim(keptMax: number): void {
    while (this.allocated > keptMax) {
      const buffer = this.free.pop() ?? this.takeReusable();
      if (buffer === undefined) return;
      this.drop(buffer);
    }
  }

  private make(): Buffer | undefined {
    if (this.allocated >= this.buffersMax) return undefined;
    const buffer = this.options.memory.make(this.allocated < neededMin);
    if (buffer !== undefined) this.allocated++;
    return buffer;
  }

  private drop(buffer: Buffer): void {
    this.allocated--;
    this.options.memory.drop(buffer);
  }

  private takeReusable(): Buffer | undefined {
    for (const segment of this.reusable) {
      this.reusable.delete(segment);
      const { buffer } = segment;
      segment.buffer = undefined;
      if (buffer !== undefined) return buffer;
    }
    return undefined;
  }

  /** Discards a buffer that must never be reused. The pool may allocate a replacement. */
  discard(buffer: Buffer): void {
    this.drop(buffer);
    this.wake();
  }

  /** Takes back the buffer of a segment that is being removed. */
  forget(segment: Segment): void {
    if (!this.reusable.delete(segment) || segment.buffer === undefined) return;
    const buffer = segment.buffer;
    segment.buffer = undefined;
    this.giveBack(buffer);
  }

  /** Resolves when `take` is worth retrying. */
  available(): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve);
    });
  }

  wake(): void {
    const waiting = this.waiting;
    this.waiting = [];
    for (const resolve of waiting) resolve();
  }
}
