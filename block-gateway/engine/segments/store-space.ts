/**
 * Tracks whether the cluster is full. Uploads are retried indefinitely, so waiting writes fail
 * after a delay instead of hanging. The hypervisor then pauses its guest, which resumes later
 * without data loss.
 */
import { type Clock, Failure, isFailure } from '#common';

/** How long the cluster must be full before writes fail. It hides brief shortages. */
export const fullGraceMs = 10_000;
const latelyMs = 600_000;

export class StoreSpace {
  private readonly clock: Clock;
  private readonly retryMs: number;
  /** The first and the last rejection since the last successful upload. */
  private refused: { readonly sinceMs: number; lastMs: number } | undefined;
  private lastFullMs = Number.NEGATIVE_INFINITY;
  private isBorrowed = false;

  constructor(clock: Clock, retryMs: number) {
    this.clock = clock;
    this.retryMs = retryMs;
  }

  /** Whether the last upload was rejected for lack of space. */
  get isRefusing(): boolean {
    return this.refused !== undefined && !this.isOld(this.refused.lastMs);
  }

  /** The first trims of a series end the shortage, but later trims should free space too. */
  get wasFullLately(): boolean {
    return this.clock.monotonicMs() - this.lastFullMs < latelyMs;
  }

  /**
   * Runs work that uses the devices' reserve. Skips the work and returns undefined if such work is
   * running.
   */
  async borrow<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (this.isBorrowed) return undefined;
    this.isBorrowed = true;
    try {
      return await work();
    } finally {
      this.isBorrowed = false;
    }
  }

  get isFull(): boolean {
    const { refused } = this;
    if (refused === undefined || this.isOld(refused.lastMs)) return false;
    return refused.lastMs - refused.sinceMs >= fullGraceMs;
  }

  /** The cluster is nearly full, but has rejected no upload. */
  noteShort(): void {
    this.lastFullMs = this.clock.monotonicMs();
  }

  noteStored(): void {
    this.refused = undefined;
  }

  /** Returns whether the error was a lack of space. */
  noteFailed(error: unknown): boolean {
    if (!isDeviceFull(error)) return false;
    const nowMs = this.clock.monotonicMs();
    this.lastFullMs = nowMs;
    if (this.refused === undefined || this.isOld(this.refused.lastMs))
      this.refused = { sinceMs: nowMs, lastMs: nowMs };
    else this.refused.lastMs = nowMs;
    return true;
  }

  /** A rejection expires if no retry follows, since its volume may have been closed. */
  private isOld(lastMs: number): boolean {
    return this.clock.monotonicMs() - lastMs > 2 * this.retryMs + fullGraceMs;
  }
}

export const isDeviceFull = (error: unknown): boolean =>
  isFailure(error, 'busy') && error.code === 'device-full';

export const storeFull = () =>
  new Failure('busy', 'store-full', 'The cluster is full. Delete data or add a device');
