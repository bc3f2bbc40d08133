/** Counters since startup, for metrics and status. */

/** Those that every machine has. The others count garbage collection, which only the coordinator runs. */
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
] as const;
type Counters = Readonly<Record<string, number>>;

export class Tally {
  rows = 0;
  blobs = 0;
  bytes = 0;
  /** Of them, what was brought to devices that are being given partitions. */
  movedBytes = 0;
  handedBack = 0;
  /** Reconstructed fragments. */
  rebuilt = 0;
  /** Bad copies that a good one replaced. */
  healed = 0;
  scrubbedBytes = 0;
  scrubbedRecords = 0;
  foundBad = 0;
  freedBlobs = 0;
  /** Of all copies. */
  freedBytes = 0;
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
