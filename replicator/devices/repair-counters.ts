/** Counters since startup, for metrics and status. */

/**
 * The counters that every machine has. The other counters are for the coordinator's garbage
 * collection.
 */
const sharedNames = [
  'rows',
  'blobs',
  'bytes',
  'movedBytes',
  'handedBack',
  'rebuilt',
  'healed',
  'scrubbedBytes',
  'scrubbedRecords',
  'foundBad',
  'failedReads',
] as const;
type Counters = Readonly<Record<string, number>>;

export class RepairCounters {
  rows = 0;
  blobs = 0;
  bytes = 0;
  /** The part of the copied bytes that went to new primaries. */
  movedBytes = 0;
  handedBack = 0;
  /** Reconstructed fragments. */
  rebuilt = 0;
  /** Corrupt replicas that were replaced. */
  healed = 0;
  scrubbedBytes = 0;
  scrubbedRecords = 0;
  foundBad = 0;
  failedReads = 0;
  freedBlobs = 0;
  /** Counts every replica. */
  freedBytes = 0;
  /** Condemned blobs that a row needed after all. */
  restoredBlobs = 0;
  forgottenRows = 0;

  shared(): Counters {
    return Object.fromEntries(sharedNames.map((name) => [name, this[name]]));
  }

  /** Adds what another machine has counted between two reports. */
  addSince(before: Counters, now: Counters): void {
    for (const name of sharedNames) this[name] += (now[name] ?? 0) - (before[name] ?? 0);
  }

  copied(what: 'row' | 'blob', bytes: number): void {
    if (what === 'row') this.rows += 1;
    else this.blobs += 1;
    this.bytes += bytes;
  }
}
