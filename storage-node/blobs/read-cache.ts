/**
 * Caches large, repeated blob reads, which saves the copy from the page cache (DESIGN.md). One
 * cache serves all stores of a thread.
 *
 * 1. The first read of a range records only its name, so data that is read once evicts nothing.
 * 2. The second read fills a cache entry.
 * 3. Later reads borrow that memory, and verify it like bytes from disk.
 *
 * The cache and each borrower share one loan, so memory is reused only after all have returned it.
 */

import {
  AlignedPool,
  allocateSmallPages,
  type Clock,
  giveBack,
  shareLoan,
  type Timer,
} from '#common';
import { PageSums } from './page-sums.ts';

export interface ReadCacheOptions {
  readonly bytesMax: number;
  readonly clock: Clock;
  readonly readBytesMin?: number;
}

interface Entry {
  readonly view: Buffer;
  isUsed: boolean;
}

/** Below this size, the copy is a small part of a request's cost. */
const defaultReadBytesMin = 256 * 1024;
const usualReadBytes = 1024 * 1024;
/** An entry is dropped after one to two intervals without use. */
const sweepMs = 20_000;
/** An eviction may free nothing usable: the memory may be lent, or of another size. */
const evictionsMax = 8;

export class ReadCache {
  readonly readBytesMin: number;
  /**
   * Page checksums for small reads. They take a thousandth of the size of the blobs that it covers.
   */
  readonly pageSums: PageSums | undefined;
  private readonly clock: Clock;
  private readonly pool: AlignedPool;
  private readonly bytesMax: number;
  /** In LRU order. */
  private readonly entries = new Map<string, Entry>();
  /**
   * The sizes of the ranges that were read once, by name. Together they would fit into the cache.
   */
  private readonly readOnce = new Map<string, number>();
  private readOnceBytes = 0;
  private timer: Timer | undefined;

  constructor({ bytesMax, clock, readBytesMin = defaultReadBytesMin }: ReadCacheOptions) {
    this.readBytesMin = readBytesMin;
    this.pageSums = bytesMax > 0 ? new PageSums(bytesMax / 4) : undefined;
    this.clock = clock;
    this.pool = new AlignedPool(bytesMax, allocateSmallPages);
    this.bytesMax = bytesMax;
  }

  get allocatedBytes(): number {
    return this.pool.allocatedBytes;
  }

  borrow(name: string): Buffer | undefined {
    const entry = this.entries.get(name);
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    this.entries.delete(name);
    this.entries.set(name, entry);
    return shareLoan(entry.view);
  }

  /** Lends memory to fill and `keep`. Undefined at the first read, or if the cache is full. */
  admit(name: string, bytes: number): Buffer | undefined {
    if (this.forget(name)) return this.takeMemory(bytes);
    const countedBytes = Math.max(bytes, usualReadBytes);
    this.readOnce.set(name, countedBytes);
    this.readOnceBytes += countedBytes;
    for (const oldest of this.readOnce.keys()) {
      if (this.readOnceBytes <= this.bytesMax) break;
      this.forget(oldest);
    }
    return undefined;
  }

  /** The caller's loan continues. */
  keep(name: string, admitted: Buffer): void {
    this.drop(name);
    this.entries.set(name, { view: shareLoan(admitted), isUsed: true });
    this.timer ??= this.clock.after(sweepMs, () => this.sweep());
  }

  drop(name: string): void {
    const entry = this.entries.get(name);
    if (entry !== undefined) giveBack(entry.view);
    this.entries.delete(name);
  }

  private forget(name: string): boolean {
    this.readOnceBytes -= this.readOnce.get(name) ?? 0;
    return this.readOnce.delete(name);
  }

  private takeMemory(bytes: number): Buffer | undefined {
    for (let evictions = 0; ; evictions++) {
      const memory = this.pool.tryTake(bytes);
      const [oldest] = this.entries.keys();
      if (memory !== undefined || oldest === undefined || evictions === evictionsMax) return memory;
      this.drop(oldest);
    }
  }

  private sweep(): void {
    const { size } = this.entries;
    for (const [name, entry] of this.entries) {
      if (!entry.isUsed) this.drop(name);
      entry.isUsed = false;
    }
    if (this.entries.size < size || size === 0) this.pool.shrink();
    this.timer =
      this.entries.size === 0 ? undefined : this.clock.after(sweepMs, () => this.sweep());
  }
}
