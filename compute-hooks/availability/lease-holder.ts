/**
 * A host's side of its lease.
 *
 *  1. It renews the lease every `renewMs`. Its guests may run until `pauseMs` after it decided on
 *     the last renewal that succeeded.
 *  2. It is fenced only after `fenceMs` without a renewal, so its guests are paused by then. Only
 *     the rates of the clocks matter.
 *  3. A fenced host renews too, to show that it is back, but its guests stay paused.
 *  4. The controller readmits it: it removes the guests that have left, and lifts the fence unless
 *     that was raised again meanwhile.
 */
import { type Clock, type Logger, messageOf, type Timer } from '#common';
import { type Lease, type LeaseStore, leaseTimes } from './lease-store.ts';

/** Pauses a host's guests at a monotonic deadline, even if this process has died by then. */
export interface GuestGuard {
  /** Sets a deadline unless an earlier process left one. */
  arm(untilMs: number): void;
  /** Moves the deadline, and resumes paused guests. */
  extend(untilMs: number): void;
  pause(): void;
  disarm(): void;
  removeAllBut(kept: readonly string[]): Promise<void>;
}

export interface Readmission {
  readonly fence: number;
  readonly term: number;
  /** The servers that are still this host's. */
  readonly kept: readonly string[];
}

export interface LeaseHolderParts {
  readonly id: string;
  readonly store: LeaseStore;
  readonly guard: GuestGuard;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called after each write that succeeded. */
  renewed(lease: Lease): Promise<void>;
}

const { renewMs, pauseMs } = leaseTimes;
/** Overlapping renewals compete, so another starts only when one seems to be stuck. */
const stalledMs = 5_500;
const renewalsInFlightMax = 4;
const none: Lease = { state: 'alive', renewals: 0, fence: 0, term: 0 };

export class LeaseHolder {
  private readonly parts: LeaseHolderParts;
  private heldUntilMs = Number.NEGATIVE_INFINITY;
  private newestMs = Number.NEGATIVE_INFINITY;
  private inFlight = 0;
  /** When the latest renewal began, while it is running. */
  private renewingSinceMs: number | undefined;
  private timer: Timer | undefined;
  private readmitting: Promise<void> | undefined;
  private isClosed = false;

  constructor(parts: LeaseHolderParts) {
    this.parts = parts;
    parts.guard.arm(parts.clock.monotonicMs() + pauseMs);
    this.tick();
  }

  get isHeld(): boolean {
    return this.parts.clock.monotonicMs() < this.heldUntilMs;
  }

  private tick(): void {
    const { clock, log } = this.parts;
    this.timer = clock.after(renewMs, () => this.tick());
    if (this.inFlight >= renewalsInFlightMax) return;
    const nowMs = clock.monotonicMs();
    if (this.renewingSinceMs !== undefined && nowMs - this.renewingSinceMs < stalledMs) return;
    this.renewingSinceMs = nowMs;
    this.inFlight++;
    this.renew()
      .finally(() => {
        this.inFlight--;
        if (this.renewingSinceMs === nowMs) this.renewingSinceMs = undefined;
      })
      .then((lease) => lease && this.parts.renewed(lease))
      // If the lease expires as a result, the guard reports it.
      .catch((error: unknown) => log.debug(`a lease renewal failed: ${messageOf(error)}`));
  }

  private async renew(): Promise<Lease | undefined> {
    const { id, store, guard, clock } = this.parts;
    let startMs = 0;
    const lease = await store.change(id, (present = none) => {
      if (this.isClosed) return undefined;
      // No observer can have seen this renewal before now.
      startMs = clock.monotonicMs();
      const state = present.state === 'fenced' ? 'fenced' : 'alive';
      return { ...present, state, renewals: present.renewals + 1 };
    });
    if (lease === undefined || this.isClosed || startMs < this.newestMs) return undefined;
    this.newestMs = startMs;
    if (lease.state === 'fenced') {
      // The clock of a suspended machine may not have counted the time.
      this.heldUntilMs = Number.NEGATIVE_INFINITY;
      guard.pause();
    } else {
      this.heldUntilMs = startMs + pauseMs;
      if (this.isHeld) guard.extend(this.heldUntilMs);
    }
    return lease;
  }

  /** Ignores an outdated request; the controller repeats it while the host is fenced. */
  readmit(readmission: Readmission): Promise<void> {
    this.readmitting ??= this.liftFence(readmission).finally(() => {
      this.readmitting = undefined;
    });
    return this.readmitting;
  }

  private async liftFence({ fence, term, kept }: Readmission): Promise<void> {
    const { id, store, guard } = this.parts;
    const applies = (lease: Lease = none): boolean =>
      lease.state === 'fenced' && lease.fence === fence && lease.term <= term;
    if (!applies(await store.find(id))) return;
    await guard.removeAllBut(kept);
    await store.change(id, (present = none) =>
      applies(present) ? { ...present, state: 'alive', renewals: present.renewals + 1 } : undefined,
    );
  }

  /** Stops renewing, as a crash would. */
  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  /** A planned stop: guests keep running and are not evacuated. On failure the lease expires. */
  async release(): Promise<void> {
    const { id, store, guard } = this.parts;
    this.close();
    const released = await store.change(id, (present = none) =>
      present.state === 'fenced' ? undefined : { ...present, state: 'stopped' },
    );
    if (released !== undefined) guard.disarm();
  }
}
