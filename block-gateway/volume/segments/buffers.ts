/** The pool of segment buffers that all volumes share. An uploaded segment's buffer serves reads until it is reused. */
import { assert, type Clock, shrinkWhenIdle, type Timer } from '#common';
import type { Segment } from './segments.ts';

/** Who fills a segment and can be asked to send it off early. */
export interface BufferOwner {
  yieldBuffer(): void;
}

/** Where buffers come from. */
export interface SegmentMemory {
  /** Undefined when there is no more; when there `must` be, there is. */
  make(must: boolean): Buffer | undefined;
  /** It is not needed any more, though somebody may still read from it. */
  drop(buffer: Buffer): void;
}

export interface BufferPoolOptions {
  readonly memory: SegmentMemory;
  readonly bufferBytes: number;
  readonly buffersMax: number;
  /** So many stay when their segments are in the store; what was needed beyond goes back to the system. */
  readonly keptMax: number;
  /** When nobody took one for so long. */
  readonly idleMs: number;
  readonly clock: Clock;
}

/** With so many, writes go on whatever there is no memory for. */
const neededMin = 2;
/** A pool of fewer buffers has no steps between empty and full. */
const gradualMin = 16;
/** From here on the uploader makes all haste. */
export const busyPressure = 0.5;
const fillingPressure = 0.6;
const storedSpanMs = 4000;

export class BufferPool {
  readonly bufferBytes: number;
  private readonly options: BufferPoolOptions;
  private readonly buffersMax: number;
  private readonly keptMax: number;
  private trimming: Timer | undefined;
  private takenMs = 0;
  /** How many there are. */
  made = 0;
  private free: Buffer[] = [];
  private readonly kept = new Set<Segment>();
  private readonly owners = new Set<BufferOwner>();
  private waiting: (() => void)[] = [];
  /** What the store took since when, of the last seconds in which it had no rest. */
  private stored = { bytes: 0, sinceMs: 0 };

  constructor(options: BufferPoolOptions) {
    this.options = options;
    this.bufferBytes = options.bufferBytes;
    this.buffersMax = options.buffersMax;
    this.keptMax = options.keptMax;
    shrinkWhenIdle(this);
  }

  shrink(): number {
    const { made, options } = this;
    if (options.clock.monotonicMs() - this.takenMs >= options.idleMs) this.trim(0);
    return (made - this.made) * this.bufferBytes;
  }

  /** From 0, there is memory enough, to 1, all of it waits for the store. */
  get pressure(): number {
    return (this.made - this.free.length - this.kept.size) / this.buffersMax;
  }

  /** Whether writes should slow down, so that it never gets full. */
  get isFilling(): boolean {
    return this.buffersMax >= gradualMin && this.pressure > fillingPressure;
  }

  /** How fast the store takes segments when it has all it can take: bytes in a millisecond. */
  get storedPerMs(): number {
    const elapsedMs = this.options.clock.monotonicMs() - this.stored.sinceMs;
    return Math.max(this.stored.bytes, this.bufferBytes) / Math.max(1, elapsedMs);
  }

  private noteStored(): void {
    const nowMs = this.options.clock.monotonicMs();
    const { bytes, sinceMs } = this.stored;
    const spanMs = nowMs - sinceMs;
    // Below, the uploader rests between segments, and says nothing of what the store could do.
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

  /** A buffer, or undefined when all are in use; then the others are asked to send theirs off. */
  take(owner: BufferOwner): Buffer | undefined {
    this.takenMs = this.options.clock.monotonicMs();
    const spare = this.free.pop();
    if (spare !== undefined) return spare;
    // The pool first grows to what it keeps, so that what was written last can be read from it.
    const early = this.made < this.keptMax ? this.make() : undefined;
    const buffer = early ?? this.unkeep() ?? this.make();
    if (buffer !== undefined) return buffer;
    for (const other of this.owners) if (other !== owner) other.yieldBuffer();
    return undefined;
  }

  /** The segment is in the store: its buffer may be taken from now on. */
  keep(segment: Segment): void {
    assert(segment.durable, 'only the buffer of a stored segment may be reused');
    this.noteStored();
    this.kept.add(segment);
    this.trimLater();
    this.wake();
  }

  giveBack(buffer: Buffer): void {
    assert(!this.free.includes(buffer), 'a segment buffer returns to its pool once');
    this.free.push(buffer);
    this.trimLater();
    this.wake();
  }

  close(): void {
    this.trimming?.cancel();
  }

  private trimLater(): void {
    if (this.made <= this.keptMax) return;
    const { clock, idleMs } = this.options;
    this.trimming ??= clock.after(idleMs, () => {
      this.trimming = undefined;
      if (clock.monotonicMs() - this.takenMs < idleMs) this.trimLater();
      else this.trim(this.keptMax);
    });
  }

  /** Lets go of what is beyond what is kept and nobody needs now. */
  private trim(keptMax: number): void {
    while (this.made > keptMax) {
      const buffer = this.free.pop() ?? this.unkeep();
      if (buffer === undefined) return;
      this.drop(buffer);
    }
  }

  private make(): Buffer | undefined {
    if (this.made >= this.buffersMax) return undefined;
    const buffer = this.options.memory.make(this.made < neededMin);
    if (buffer !== undefined) this.made++;
    return buffer;
  }

  private drop(buffer: Buffer): void {
    this.made--;
    this.options.memory.drop(buffer);
  }

  private unkeep(): Buffer | undefined {
    for (const segment of this.kept) {
      this.kept.delete(segment);
      const { buffer } = segment;
      segment.buffer = undefined;
      if (buffer !== undefined) return buffer;
    }
    return undefined;
  }

  /** A buffer that was taken never comes back: it is left to the collector, and another may be made. */
  forgo(buffer: Buffer): void {
    this.drop(buffer);
    this.wake();
  }

  /** The segment goes away. */
  forget(segment: Segment): void {
    if (!this.kept.delete(segment) || segment.buffer === undefined) return;
    const buffer = segment.buffer;
    segment.buffer = undefined;
    this.giveBack(buffer);
  }

  /** Resolves when it may be worth trying again. */
  available(): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve);
    });
  }

  /** Those who wait look again. */
  wake(): void {
    const waiting = this.waiting;
    this.waiting = [];
    for (const resolve of waiting) resolve();
  }
}
