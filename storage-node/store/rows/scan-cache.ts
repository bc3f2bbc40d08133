/**
 * Caches the ranges that listings have read and would only skip again: runs of tombstones, and the
 * range from one common prefix to the first row of the next.
 *
 * Invariant: a cached range describes the committed rows. A change drops or corrects the ranges
 * around its row in the step that makes it visible, and a scan adds none that has changed since it
 * began.
 */
import type { Row } from '#wire';
import { addSums, type Sums } from '../../digest.ts';
import { begunBefore, contains, endedAt, type KeyRange, KeyRanges } from './key-ranges.ts';
import { indexedMetaBytesMax } from './row-entry.ts';
import { type RowState, rowOf } from './row-state.ts';

/** A range without a live row. `rows` counts its tombstones. */
export interface TombstoneRun extends KeyRange, Readonly<Sums> {}

/** A range whose only live row is its last key. `rows` counts its tombstones. */
export interface Seek extends KeyRange, Readonly<Sums> {
  readonly row: Row;
}

/**
 * One scan's access to the ranges of a partition key. The ranges that the scan reads are valid
 * until an await.
 */
export interface CacheOfScan {
  /** The rows that have changed since the scan began. */
  readonly changed: readonly string[];
  runs(): readonly TombstoneRun[];
  addRun(run: TombstoneRun): void;
  seekFrom(key: string): Seek | undefined;
  addSeek(seek: Seek): void;
}

interface ChangedKey {
  /** The row's key in the index. */
  readonly key: string;
  readonly sort: string;
}

/** A change makes the next listing read this many tombstones again. */
export const runRowsMax = 128;
/** Reading a shorter run costs less than the seek past it. */
const loneRowsMin = 64;

export class ScanCache {
  /** The limit for the runs. The seeks have a limit of the same size. */
  private readonly bytesMax: number;
  private readonly runs = new KeyRanges<TombstoneRun>(() => 128);
  private readonly seeks = new KeyRanges<Seek>(
    ({ row }) => 512 + row.sort.length + row.meta.length,
  );
  private readonly scans = new Set<{ readonly partition: string; readonly changed: string[] }>();

  constructor(bytesMax = 4 * 1024 * 1024) {
    this.bytesMax = bytesMax;
  }

  async during<T>(partition: string, scan: (cache: CacheOfScan) => Promise<T>): Promise<T> {
    const changed: string[] = [];
    const isCurrent = (range: KeyRange) => !changed.some((key) => contains(range, key));
    const watch = { partition, changed };
    this.scans.add(watch);
    try {
      return await scan({
        changed,
        runs: () => this.runs.of(partition),
        addRun: (run) => isCurrent(run) && this.addRun(partition, run),
        seekFrom: (key) => {
          const seeks = this.seeks.of(partition);
          const seek = seeks[endedAt(seeks, key)];
          return seek?.from === key ? seek : undefined;
        },
        addSeek: (seek) => isCurrent(seek) && this.addSeek(partition, seek),
      });
    } finally {
      this.scans.delete(watch);
    }
  }

  /** `row` is undefined once it is purged. */
  rowChanged(partition: string, { key, sort }: ChangedKey, row: RowState | undefined): void {
    for (const scan of this.scans) if (scan.partition === partition) scan.changed.push(key);
    this.runs.dropAround(partition, key);
    const seek = this.seeks.dropAround(partition, key);
    if (seek === undefined || row?.meta === undefined || row.deleted || row.lost) return;
    // It is not known how many of a range's tombstones precede any row other than its last.
    const until = `${key}\0`;
    if ((seek.rows === 0 || seek.until === until) && row.meta.length <= indexedMetaBytesMax)
      this.addSeek(partition, { ...seek, until, row: rowOf(sort, row, row.meta) });
  }

  private addSeek(partition: string, seek: Seek): void {
    if (this.seeks.bytes > this.bytesMax) this.seeks.replaceAll(() => []);
    // The row's metadata is a view of the buffer of a whole page.
    const meta = Buffer.allocUnsafeSlow(seek.row.meta.length);
    meta.set(seek.row.meta);
    this.seeks.put(partition, { ...seek, row: { ...seek.row, meta } });
  }

  private addRun(partition: string, added: TombstoneRun): void {
    const runs = this.runs.of(partition);
    const before = runs[endedAt(runs, added.from) - 1];
    const after = runs[begunBefore(runs, added.until)];
    const follows = before?.until === added.from;
    const precedes = after?.from === added.until;
    if (!follows && !precedes && added.rows < loneRowsMin) return;
    let run = added;
    if (follows && before.rows + run.rows <= runRowsMax) run = joined(before, run);
    if (precedes && after.rows + run.rows <= runRowsMax) run = joined(run, after);
    this.runs.put(partition, run);
    if (this.runs.bytes <= this.bytesMax) return;
    for (let rowsMin = 2 * runRowsMax; this.runs.bytes > this.bytesMax / 2; rowsMin *= 2)
      this.runs.replaceAll((all) => lengthened(all, rowsMin));
  }
}

/** Joins the shorter runs to their neighbours, and drops those that have none. */
function lengthened(runs: readonly TombstoneRun[], rowsMin: number): TombstoneRun[] {
  const longer: TombstoneRun[] = [];
  for (const run of runs) {
    const last = longer.at(-1);
    if (last?.until !== run.from || last.rows >= rowsMin) longer.push(run);
    else longer[longer.length - 1] = joined(last, run);
  }
  return longer.filter(({ rows, from }, at) => rows >= rowsMin || longer[at - 1]?.until === from);
}

function joined(first: TombstoneRun, second: TombstoneRun): TombstoneRun {
  const run = { ...first, until: second.until };
  addSums(run, second);
  return run;
}
