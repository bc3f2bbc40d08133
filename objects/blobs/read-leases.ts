/**
 * Keeps the blobs of a running read, whichever process deletes or replaces its object.
 *
 * 1. Every read holds its blobs against the deletion queues of its own process.
 * 2. Other processes wait `blobDeleteDelayMs`. A read that has lasted a quarter of that delay takes
 *    a lease: an entry in the row of the object's first blob. Short reads therefore write nothing.
 * 3. A deletion queue reads that row, and waits while the row has an unexpired lease.
 *
 * The reader renews its lease, and removes it at the end. A crashed reader's lease expires.
 */

import { type Clock, isFailure, type Logger, messageOf, type Timer } from '#common';
import type { RowRef, StoredRow, Tables } from '#quorum';
import type { SoleCoordinator } from '../containers/sole-coordinator.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import type { ObjectSettings } from '../settings.ts';

export interface ReadLeasesOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: Pick<ObjectSettings, 'blobDeleteDelayMs'>;
  /** Active if no other process deletes blobs. */
  readonly soleProcess: Pick<SoleCoordinator, 'isActive'>;
  /** Distinguishes this worker of this process. */
  readonly reader: string;
  readonly hold: (blobs: readonly BodyBlob[]) => () => void;
}

/** All reads of one object in this worker. */
interface Reads {
  count: number;
  /** When the oldest of these reads read the object's row. */
  sinceMs: number;
  /** No read has run since the last check. One check may fall between two ranges of a response. */
  wasIdle: boolean;
  renewedMs: number | undefined;
  /** A lease may be stored even if its write has failed. */
  mayHaveLease: boolean;
  isWriting: boolean;
  readonly release: () => void;
}

/** What remains of a lease when it is renewed allows for clock skew and for failed renewals. */
const leaseUs = 600_000_000;
const renewEveryMs = 120_000;
const checkEveryMs = { min: 100, max: 15_000 };

export class ReadLeases {
  private readonly options: ReadLeasesOptions;
  private readonly everyMs: number;
  private readonly reads = new Map<string, Reads>();
  private readonly writes = new Set<Promise<void>>();
  private timer: Timer | undefined;

  constructor(options: ReadLeasesOptions) {
    this.options = options;
    const { min, max } = checkEveryMs;
    this.everyMs = Math.min(Math.max(options.settings.blobDeleteDelayMs / 4, min), max);
  }

  get isEmpty(): boolean {
    return this.reads.size === 0;
  }

  /** `openedMs` is when the row was read. Call the returned function when the read has ended. */
  begin(blobs: readonly BodyBlob[], openedMs: number): () => void {
    const id = blobs[0]?.id;
    if (id === undefined) return () => undefined;
    const reads = this.reads.get(id) ?? this.track(id, blobs, openedMs);
    reads.count += 1;
    reads.sinceMs = Math.min(reads.sinceMs, openedMs);
    reads.wasIdle = false;
    return () => {
      reads.count -= 1;
      if (reads.count === 0 && !this.isLong(reads)) this.end(id, reads);
    };
  }

  async close(): Promise<void> {
    await Promise.all(this.writes);
    for (const [id, reads] of this.reads) this.end(id, reads);
    await Promise.all(this.writes);
  }

  private track(id: string, blobs: readonly BodyBlob[], sinceMs: number): Reads {
    const reads: Reads = {
      count: 0,
      sinceMs,
      wasIdle: false,
      renewedMs: undefined,
      mayHaveLease: false,
      isWriting: false,
      release: this.options.hold(blobs),
    };
    this.reads.set(id, reads);
    this.timer ??= this.options.clock.after(this.everyMs, () => this.check());
    return reads;
  }

  private isLong({ sinceMs }: Reads): boolean {
    return this.options.clock.monotonicMs() - sinceMs >= this.everyMs;
  }

  private check(): void {
    const { clock, soleProcess } = this.options;
    this.timer = clock.after(this.everyMs, () => this.check());
    for (const [id, reads] of this.reads) {
      if (reads.isWriting) continue;
      const isDue = clock.monotonicMs() - (reads.renewedMs ?? -Infinity) >= renewEveryMs;
      if (reads.wasIdle) this.end(id, reads);
      else if (isDue && this.isLong(reads) && !soleProcess.isActive) this.renew(id, reads);
      reads.wasIdle = reads.count === 0;
    }
  }

  private renew(id: string, reads: Reads): void {
    const { clock } = this.options;
    const startedMs = clock.monotonicMs();
    Object.assign(reads, { isWriting: true, mayHaveLease: true });
    const renewal = this.write(id, clock.latestUs() + leaseUs).then(() => {
      reads.renewedMs = startedMs;
    });
    this.inBackground(
      renewal.finally(() => {
        reads.isWriting = false;
      }),
    );
  }

  private end(id: string, reads: Reads): void {
    if (this.reads.get(id) !== reads) return;
    this.reads.delete(id);
    reads.release();
    if (reads.mayHaveLease) this.inBackground(this.write(id, undefined));
    if (this.reads.size > 0) return;
    this.timer?.cancel();
    this.timer = undefined;
  }

  private async write(id: string, untilUs: number | undefined): Promise<void> {
    const { tables, clock, reader } = this.options;
    const change = (row: StoredRow | undefined) => {
      const others = leasesOf(row, clock).filter(([name]) => name !== reader);
      const readers = untilUs === undefined ? others : [...others, [reader, untilUs]];
      return readers.length === 0 ? 'delete' : jsonRowValue('h', { readers });
    };
    await tables.update(leaseRef(id), change, { frees: true });
  }

  /** A failed renewal is repeated at the next check, and a lease that was not removed expires. */
  private inBackground(write: Promise<void>): void {
    const { log } = this.options;
    const settled = write
      .catch((err: unknown) => {
        if (isFailure(err)) log.info({ reason: messageOf(err) }, 'a read lease was not written');
        else log.error({ err }, 'a read lease was not written');
      })
      .finally(() => this.writes.delete(settled));
    this.writes.add(settled);
  }
}

/** Whether another process is reading the object with this first blob. Removes expired leases. */
export async function isLeased(
  { tables, clock }: Pick<ReadLeasesOptions, 'tables' | 'clock'>,
  id: string,
): Promise<boolean> {
  let isHeld = false;
  await tables.update(leaseRef(id), (row) => {
    isHeld = leasesOf(row, clock).length > 0;
    return isHeld || row === undefined ? 'keep' : 'delete';
  });
  return isHeld;
}

/** A lease row is in the table of shared blobs, which garbage collection of release 0.4 accepts. */
const leaseRef = (id: string): RowRef => ({ table: 'blob-share', partition: id, sort: 'readers' });

function leasesOf(row: StoredRow | undefined, clock: Clock): (readonly [string, number])[] {
  const leases = row === undefined ? [] : new JsonRow('h', row.meta).pairs('readers');
  return leases.filter(([, untilUs]) => untilUs > clock.earliestUs());
}
