/**
 * A size-limited cache of rows and small bodies, in two generations. When the young generation
 * fills half of the cache it replaces the old one. A hit costs one lookup; a true LRU would delete
 * and reinsert Map entries, which is slow in V8.
 */
import { shrinkWhenIdle } from '#common';
import type { RowState } from './row-state.ts';

// The approximate overhead of a key, an object and a map entry.
const overheadBytes = 400;

export class RowCache {
  private readonly generationBytesMax: number;
  private young = new Map<string, RowState>();
  private old = new Map<string, RowState>();
  private youngBytes = 0;
  private oldBytes = 0;

  constructor(bytesMax: number) {
    this.generationBytesMax = bytesMax / 2;
    shrinkWhenIdle(this);
  }

  get(key: string): RowState | undefined {
    const young = this.young.get(key);
    if (young !== undefined) return young;
    const old = this.old.get(key);
    if (old !== undefined) this.add(key, old);
    return old;
  }

  peek(key: string): RowState | undefined {
    return this.young.get(key) ?? this.old.get(key);
  }

  delete(key: string): void {
    const young = this.young.get(key);
    if (young !== undefined) {
      this.young.delete(key);
      this.youngBytes -= costOf(key, young);
    }
    this.old.delete(key);
  }

  set(key: string, state: RowState): void {
    const before = this.young.get(key);
    if (before !== undefined) this.youngBytes -= costOf(key, before);
    // The older state must not reappear when the newer state is evicted.
    this.old.delete(key);
    if (costOf(key, state) > this.generationBytesMax / 8) this.young.delete(key);
    else this.add(key, state);
  }

  private add(key: string, state: RowState): void {
    this.young.set(key, state);
    this.youngBytes += costOf(key, state);
    if (this.youngBytes > this.generationBytesMax) this.shrink();
  }

  shrink(): number {
    const { oldBytes } = this;
    this.oldBytes = this.youngBytes;
    this.old = this.young;
    this.young = new Map();
    this.youngBytes = 0;
    return oldBytes;
  }
}

function costOf(key: string, state: RowState): number {
  return overheadBytes + key.length * 2 + (state.meta?.length ?? 0) + (state.body?.length ?? 0);
}
