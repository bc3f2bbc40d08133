/**
 * Gives memory back once the work is done. V8 collects the whole heap only when that grows, so what a busy minute (or the start) left
 * behind would stay for as long as nobody comes: a third of all an idle cloud holds.
 *
 *  1. Every `lookMs` it looks at the processor time used since the last look.
 *  2. Each quiet look shrinks the caches and buffer pools, if the process is one that does so.
 *  3. Two quiet looks after a busy one the heap is collected, once: 289 → 205 MB in 0.2 s of processor time, which nobody waits for then.
 *     Caches that empty later, and garbage of idle work, cause further collections, at doubling intervals.
 *  4. By the next quiet look V8's threads have freed the buffers, and what the C library's heap has free goes back to the system.
 */
import { flushCompileCache } from 'node:module';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Clock, Timer } from '../clock.ts';
import { alignedPool } from '../memory/aligned-pool.ts';
import { shrinkCaches } from '../work/idle-caches.ts';
import { returnFreeMemory } from './free-memory.ts';

const lookMs = 10_000;
const quietLooks = 2;
/** Of one core. An idle cloud uses 1-3 % for its watches, and a cluster's controller up to twice that. */
const busyShare = 0.1;
const shrunkBytesMin = 4 * 1024 * 1024;
const intervalLooksMax = 30;

export interface IdleMemoryParts {
  readonly clock: Clock;
  /** Milliseconds of processor time this process has used. */
  cpuMs(): number;
  /** Returns the bytes that have become garbage since the last call, such as those that caches drop. */
  shrink(): number;
  collect(): void;
  returnFree(): void;
}

export class IdleMemory {
  private readonly parts: IdleMemoryParts;
  private timer: Timer;
  private before: { readonly atMs: number; readonly cpuMs: number };
  private quiet = 0;
  /** The quiet look of the last collection. */
  private collectedAt = 0;
  private shrunkBytes = 0;

  constructor(parts: IdleMemoryParts) {
    this.parts = parts;
    this.before = this.now();
    this.timer = this.lookLater();
  }

  close(): void {
    this.timer.cancel();
  }

  private now() {
    return { atMs: this.parts.clock.monotonicMs(), cpuMs: this.parts.cpuMs() };
  }

  private lookLater(): Timer {
    return this.parts.clock.after(lookMs, () => {
      this.look();
      this.timer = this.lookLater();
    });
  }

  private look(): void {
    const now = this.now();
    const share = (now.cpuMs - this.before.cpuMs) / (now.atMs - this.before.atMs);
    this.before = now;
    this.quiet = share > busyShare ? 0 : this.quiet + 1;
    if (this.quiet > 0) this.release();
    // Its own work is not what it waits for.
    this.before = this.now();
  }

  private release(): void {
    const { quiet, collectedAt } = this;
    this.shrunkBytes += this.parts.shrink();
    if (quiet < quietLooks) return;
    const isDue = quiet >= collectedAt + Math.min(collectedAt, intervalLooksMax);
    if (quiet === quietLooks || (isDue && this.shrunkBytes >= shrunkBytesMin)) {
      this.collectedAt = quiet;
      this.shrunkBytes = 0;
      this.parts.collect();
    } else if (quiet === collectedAt + 1) this.parts.returnFree();
  }
}

export interface IdleMemoryOptions {
  /** Not where guests run: they boot from the volume cache. */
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
    cpuMs: () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1000;
    },
    shrink: () => grownBytes() + (shrinksCaches ? shrinkCaches() : alignedPool.shrink()),
    collect: () => {
      // Otherwise Node.js keeps the compile cache in memory until the process ends.
      flushCompileCache();
      // Only this kind also gives back the pages of the young generation, which are most of it.
      prepareCollector()({ type: 'major', execution: 'sync', flavor: 'last-resort' });
    },
    returnFree: returnFreeMemory,
  });
}

const oldSpaceBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')?.space_used_size ??
  0;

let gc: NodeJS.GCFunction | undefined;

/**
 * V8 gives it to contexts that are made while the flag is set. The flag is set back, since compiled code is cached by the flags.
 * Two threads must not do this at once.
 */
export function prepareCollector(): NodeJS.GCFunction {
  if (gc !== undefined) return gc;
  setFlagsFromString('--expose-gc');
  const found: NodeJS.GCFunction = runInNewContext('gc');
  gc = found;
  setFlagsFromString('--no-expose-gc');
  return found;
}
