/**
 * The gateway's lease on a volume. Storage nodes fence older epochs, but writes and FLUSH are
 * acknowledged locally, so a paused or partitioned gateway must stop by itself. Nothing is
 * acknowledged once the epoch was last confirmed more than `leaseMs` ago. While the volume is busy,
 * the lease is renewed early by reading the head row.
 */

import { backoffMs, type Clock, Failure, isFailure, unlessLate } from '#common';
import type { Tables } from '#quorum';
import { findHead, type Holder, isHeldBy, lostVolume, missingVolume } from './head-row.ts';

export interface LeaseOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly holder: Holder;
  /** Monotonic time at which the open began. A takeover is possible at any moment after it. */
  readonly sinceMs: number;
  readonly leaseMs: number;
  readonly retryMs: number;
  /** Called when the volume was taken over or deleted. */
  readonly lost: (failure: ReturnType<typeof lostVolume>) => void;
}

const pauseMsMax = 3000;
/** Every write of the volume waits for the lease, and a retry costs only the read of one row. */
const firstRetryMs = 10;
const retryMsMax = 500;

export class Lease {
  private readonly options: LeaseOptions;
  private confirmedMs: number;
  private pause: Promise<void> | undefined;
  private renewal: Promise<void> | undefined;

  constructor(options: LeaseOptions) {
    this.options = options;
    this.confirmedMs = options.sinceMs;
  }

  /** Renews the lease, after a holder-only operation that began at `sinceMs` succeeded. */
  note(sinceMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs, sinceMs);
  }

  /** If false, nothing may be acknowledged until `confirm` resolves. */
  holds(): boolean {
    const ageMs = this.options.clock.monotonicMs() - this.confirmedMs;
    const { leaseMs } = this.options;
    if (ageMs > leaseMs / 2) void this.renew().catch(() => undefined);
    return ageMs <= leaseMs && this.pause === undefined;
  }

  /** Resolves once the lease is valid, and fails if it is lost. Retries transient errors. */
  async confirm(): Promise<void> {
    const { clock, retryMs } = this.options;
    const backoff = { firstMs: firstRetryMs, maxMs: Math.min(retryMsMax, retryMs) };
    for (let retries = 0; !this.holds();) {
      try {
        await (this.pause ?? this.renew());
      } catch (error) {
        if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
        await clock.sleep(backoffMs(retries++, backoff));
      }
    }
  }

  /** Reads the head row now, and reports a loss through `lost`. */
  async verify(): Promise<void> {
    await this.renewNow().catch((error: unknown) => {
      if (!isFailure(error, 'denied') && !isFailure(error, 'missing')) throw error;
    });
  }

  /** Holds back writes until `until` has resolved and `cut` has run. */
  async whilePaused<T>(until: () => Promise<void>, cut: () => T): Promise<T> {
    const resumed = Promise.withResolvers<void>();
    this.pause = resumed.promise;
    try {
      const arePaused = until().then(() => true);
      if (await unlessLate(this.options.clock, pauseMsMax, arePaused)) return cut();
      const message = 'A gateway of the volume group did not respond in time. Retry the snapshot';
      throw new Failure('busy', 'group-cut-late', message);
    } finally {
      this.pause = undefined;
      resumed.resolve();
    }
  }

  private renew(): Promise<void> {
    this.renewal ??= this.renewNow().finally(() => {
      this.renewal = undefined;
    });
    return this.renewal;
  }

  private async renewNow(): Promise<void> {
    const { tables, clock, holder, lost } = this.options;
    const { id: volumeId, epoch } = holder;
    const sinceMs = clock.monotonicMs();
    const head = await findHead(tables, volumeId);
    if (head !== undefined && isHeldBy(head, holder)) {
      this.note(sinceMs);
      return;
    }
    const failure =
      head === undefined ? missingVolume(volumeId) : lostVolume(volumeId, epoch, head.epoch);
    lost(failure);
    throw failure;
  }
}
