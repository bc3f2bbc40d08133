/**
 * Returns memory to the system when the process is idle. V8 runs a full collection only when the
 * heap grows, so garbage would otherwise make up a third of an idle cloud's memory.
 *
 * 1. Every `checkMs` the CPU time since the previous check is measured.
 * 2. From the second idle check on, each shrinks the buffer pools, and the caches if
 *    `shrinksCaches` is set. A single one may be a pause between two transfers.
 * 3. The second idle check collects the heap (289 → 205 MB, in 0.2 s of CPU time). Later garbage
 *    causes further collections, at doubling intervals.
 * 4. By the next check V8's threads have freed the buffers, and the C library's heap is trimmed.
 */
import { flushCompileCache } from 'node:module';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Clock, Timer } from '../clock.ts';
import { alignedPool } from '../memory/aligned-pool.ts';
import { shrinkCaches } from '../work/idle-caches.ts';
import { returnFreeMemory } from './free-memory.ts';

const checkMs = 10_000;
const quietChecks = 2;
/** Of one core. An idle cloud uses 1-3 %, and a cluster's controller up to twice that. */
const busyShare = 0.1;
const shrunkBytesMin = 4 * 1024 * 1024;
const intervalChecksMax = 30;

export interface IdleMemoryParts {
  readonly clock: Clock;
  cpuMs(): number;
  /** Returns the bytes that became garbage since the last call, such as dropped cache entries. */
  shrink(): number;
  collect(): void;
  returnFree(): void;
}

export class IdleMemory {
  private readonly parts: IdleMemoryParts;
  private timer: Timer;
  private before: { readonly atMs: number; readonly cpuMs: number };
  private quiet = 0;
  /** The value of `quiet` at the last collection. */
  private collectedAt = 0;
  private shrunkBytes = 0;

  constructor(parts: IdleMemoryParts) {
    this.parts = parts;
    this.before = this.now();
    this.timer = this.scheduleCheck();
  }

  close(): void {
    this.timer.cancel();
  }

  private now() {
    return { atMs: this.parts.clock.monotonicMs(), cpuMs: this.parts.cpuMs() };
  }

  private scheduleCheck(): Timer {
    return this.parts.clock.after(checkMs, () => {
      this.check();
      this.timer = this.scheduleCheck();
    });
  }

  private check(): void {
    const now = this.now();
    const share = (now.cpuMs - this.before.cpuMs) / (now.atMs - this.before.atMs);
    this.before = now;
    this.quiet = share > busyShare ? 0 : this.quiet + 1;
    if (this.quiet >= quietChecks) this.release();
    // Exclude the collection's own CPU time from the next check.
    this.before = this.now();
  }

  private release(): void {
    const { quiet, collectedAt } = this;
    this.shrunkBytes += this.parts.shrink();
    const isDue = quiet >= collectedAt + Math.min(collectedAt, intervalChecksMax);
    if (quiet === quietChecks || (isDue && this.shrunkBytes >= shrunkBytesMin)) {
      this.collectedAt = quiet;
      this.shrunkBytes = 0;
      this.parts.collect();
    } else if (quiet === collectedAt + 1) this.parts.returnFree();
  }
}

export interface IdleMemoryOptions {
  /** Not set where guests run, because they boot from the volume cache. */
  readonly shrinksCaches?: boolean;
}

export function watchIdleMemory(clock: Clock, options: IdleMemoryOptions = {}): IdleMemory {
  const { shrinksCaches = false } = options;
  let oldBytes = oldSpaceBytes();
  const grownBytes = () => {
    const before = oldBytes;
    oldBytes = oldSpaceBytes();
    return Math.max(0, oldBytes - before);
  };
  return new IdleMemory({
    clock,
    cpuMs: processCpuMs,
    shrink: () => grownBytes() + (shrinksCaches ? shrinkCaches() : alignedPool.shrink()),
    collect: () => {
      // Otherwise Node.js keeps the compile cache in memory until the process ends.
      flushCompileCache();
      // Only this flavor also releases the young generation, which is most of the gain.
      prepareCollector()({ type: 'major', execution: 'sync', flavor: 'last-resort' });
    },
    returnFree: returnFreeMemory,
  });
}

/** Of all threads. */
export function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

const oldSpaceBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')?.space_used_size ??
  0;

let gc: NodeJS.GCFunction | undefined;

/**
 * V8 exposes `gc` to contexts created while the flag is set. The flag is then reset, because it is
 * part of the compile cache's key. Two threads must not call this at once.
 */
export function prepareCollector(): NodeJS.GCFunction {
  if (gc !== undefined) return gc;
  setFlagsFromString('--expose-gc');
  const found: NodeJS.GCFunction = runInNewContext('gc');
  gc = found;
  setFlagsFromString('--no-expose-gc');
  return found;
}
