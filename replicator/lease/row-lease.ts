/**
 * A lease that is stored in one row, together with the state of the work that it guards.
 *
 * The holder rewrites the row regularly. Another process takes the lease by compare-and-set, after
 * it has seen the row unchanged for long enough by its own monotonic clock. Wall clocks are not
 * compared. The lease is not a fence: two processes may briefly both work, which must be harmless.
 */

import { type Clock, isFailure } from '#common';
import type { RowRef, RowValue, StoredRow, Tables } from '#quorum';
import { epochOf } from '#wire';

export interface Leased {
  /** Empty if the lease was released or never taken. */
  readonly holder: string;
}

export interface LeaseRow<T> {
  readonly value: T;
  /** Changes with each renewal. Undefined if the row does not exist. */
  readonly revision: string | number | undefined;
}

export interface LeaseStore<T> {
  read(): Promise<LeaseRow<T>>;
  /** Compare-and-set. Returns whether `value` was written. */
  writeIf(value: T, condition: (present: LeaseRow<T>) => boolean): Promise<boolean>;
}

export interface Observation<T> extends LeaseRow<T> {
  /** The monotonic time at which the read ended. */
  readonly atMs: number;
  /** The time since this process first saw this revision. */
  readonly unchangedMs: number;
  /** No other process holds the lease. */
  readonly isFree: boolean;
}

export interface Renewals {
  readonly everyMs: number;
  /** How long renewals may fail before the holder gives up. */
  readonly failingMsMax: number;
  readonly signal: AbortSignal;
  /** Receives each failure that will be retried. */
  readonly onFailure?: (error: unknown) => void;
}

export class RowLease<T extends Leased> {
  private readonly store: LeaseStore<T>;
  private readonly clock: Clock;
  private readonly holder: string;
  private firstSeen: Pick<Observation<T>, 'revision' | 'atMs'> | undefined;

  constructor(store: LeaseStore<T>, self: { readonly clock: Clock; readonly holder: string }) {
    this.store = store;
    this.clock = self.clock;
    this.holder = self.holder;
  }

  async observe(): Promise<Observation<T>> {
    const { value, revision } = await this.store.read();
    const atMs = this.clock.monotonicMs();
    if (this.firstSeen === undefined || this.firstSeen.revision !== revision)
      this.firstSeen = { revision, atMs };
    const isFree = value.holder === '' || value.holder === this.holder;
    return { value, revision, atMs, unchangedMs: atMs - this.firstSeen.atMs, isFree };
  }

  /** False if another process has written the row since `observed`. */
  take(observed: LeaseRow<T>, value: T): Promise<boolean> {
    const isUncontested = (present: LeaseRow<T>) =>
      present.revision === observed.revision || this.holds(present);
    return this.store.writeIf(value, isUncontested);
  }

  /** False if the lease is lost. A value with an empty holder releases it. */
  renew(value: T): Promise<boolean> {
    return this.store.writeIf(value, (present) => this.holds(present));
  }

  /** Repeats `renew` until it returns false. Throws once it has failed for `failingMsMax`. */
  async keep(renewals: Renewals, renew: () => Promise<boolean>): Promise<void> {
    const { clock } = this;
    for (let renewedMs = clock.monotonicMs(); ;) {
      await clock.sleep(renewals.everyMs, renewals.signal);
      try {
        if (!(await renew())) return;
        renewedMs = clock.monotonicMs();
      } catch (error) {
        const failingMs = clock.monotonicMs() - renewedMs;
        if (!isFailure(error) || failingMs > renewals.failingMsMax) throw error;
        renewals.onFailure?.(error);
      }
    }
  }

  private holds({ value }: LeaseRow<T>): boolean {
    return value.holder === this.holder;
  }
}

/** A lease in an ordinary row, whose version is its revision. It is writable on full devices. */
export function leaseInRow<T>(
  tables: Pick<Tables, 'get' | 'update'>,
  ref: RowRef,
  codec: { encode(value: T): RowValue; decode(row: StoredRow | undefined): T },
): LeaseStore<T> {
  const leaseOf = (row: StoredRow | undefined) => ({
    value: codec.decode(row),
    revision: row && `${epochOf(row.version)} ${row.version.timeUs} ${row.version.coordinator}`,
  });
  return {
    read: async () => leaseOf(await tables.get(ref)),
    writeIf: async (value, condition) => {
      const change = (row: StoredRow | undefined) =>
        condition(leaseOf(row)) ? codec.encode(value) : 'keep';
      return (await tables.update(ref, change, { frees: true })).changed;
    },
  };
}

/** Runs the work and its renewals until either ends, then stops the other and waits for it. */
export async function whileLeased(
  closing: AbortSignal,
  start: (signal: AbortSignal) => readonly Promise<void>[],
): Promise<void> {
  const ended = new AbortController();
  const tasks = start(AbortSignal.any([closing, ended.signal]));
  try {
    await Promise.race(tasks);
  } finally {
    ended.abort();
    await Promise.allSettled(tasks);
  }
}
