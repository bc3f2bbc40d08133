/**
 * Returns memory to the system when the process is idle. V8 runs a full collection only when the
 * heap grows, so garbage would otherwise make up a third of an idle cloud's memory.
 *
 * 1. Every `checkMs` the CPU time since the previous check is measured.
 * 2. From the second idle check on, each check shrinks the buffer pools, and the caches if
 *    `shrinksCaches` is set. A single idle check may be a pause between two transfers.
 * 3. The second idle check collects the heap (289 → 205 MB, in 0.2 s of CPU time). Later garbage
 *    causes further collections, at doubling intervals.
 * 4. By the next check V8's threads have freed the buffers, and the C library's heap is trimmed.
 *
 * The collection also discards most optimized code, which costs seconds of the next burst. So after
 * a load, step 2 can be set to begin only after `pauseMs`.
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
/** A share of one core. An idle cloud uses 1-3 %, and a cluster's controller up to twice that. */
const busyShare = 0.1;
/** The CPU time that counts as a load. The end of a start takes less. */
const loadMsMin = 5000;
const shrunkBytesMin = 4 * 1024 * 1024;
const intervalChecksMax = 180;

/** The `pauseMs` of a process that serves data. */
export const burstPauseMs = 60_000;

export interface IdleMemoryParts {
  /** How long a load may pause without losing its memory. The default is two checks. */
  readonly pauseMs?: number | undefined;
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
  /** The CPU time of the busy checks since memory was last released. */
  private loadMs = 0;
  /** The idle checks since the last busy check. `quiet` leaves out the checks during the pause. */
  private idleChecks = 0;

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
    const usedMs = now.cpuMs - this.before.cpuMs;
    const isBusy = usedMs > busyShare * (now.atMs - this.before.atMs);
    if (isBusy) this.loadMs += usedMs;
    this.idleChecks = isBusy ? 0 : this.idleChecks + 1;
    const pauseMs = this.loadMs < loadMsMin ? 0 : (this.parts.pauseMs ?? 0);
    const isPausing = this.quiet === quietChecks - 1 && this.idleChecks * checkMs < pauseMs;
    if (isBusy) this.quiet = 0;
    else if (!isPausing) this.quiet += 1;
    if (this.quiet >= quietChecks) this.release();
    // Exclude the collection's own CPU time from the next check.
    this.before = this.now();
  }

  private release(): void {
    const { quiet, collectedAt } = this;
    this.loadMs = 0;
    this.shrunkBytes += this.parts.shrink();
    const isDue = quiet >= collectedAt + Math.min(collectedAt, intervalChecksMax);
    if (quiet === quietChecks || (isDue && this.shrunkBytes >= shrunkBytesMin)) {
      this.collectedAt = quiet;
      this.shrunkBytes = 0;
      this.parts.collect();
    } else if (quiet === collectedAt + 1) this.parts.returnFree();
  }
}

export interface IdleMemoryOptions extends Pick<IdleMemoryParts, 'pauseMs'> {
  /** Not set where guests run, because they boot from the volume cache. */
  readonly shrinksCaches?: boolean;
}

export function watchIdleMemory(clock: Clock, options: IdleMemoryOptions = {}): IdleMemory {
  const { shrinksCaches = false, pauseMs } = options;
  let oldBytes = oldSpaceBytes();
  const grownBytes = () => {
    const before = oldBytes;
    oldBytes = oldSpaceBytes();
    return Math.max(0, oldBytes - before);
  };
  return new IdleMemory({
    clock,
    pauseMs,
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

/** The processor time of all threads. */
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
