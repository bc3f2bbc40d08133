/**
 * A cache of key ranges that hold only tombstones, with their digests. Listings fill it, and then
 * pass these ranges without reading the index.
 *
 * Invariant: a run describes the committed rows. A change drops the run around its row in the step
 * that makes it visible, and a scan adds no run in which a row has changed since the scan began.
 */
import { compareUtf8 } from '#common';
import { addSums, type Sums } from '../../digest.ts';

/** `rows` counts the tombstones. The bounds are index keys, and `until` is exclusive. */
export interface TombstoneRun extends Readonly<Sums> {
  readonly from: string;
  readonly until: string;
}

/** One scan's access to the runs of a partition key. */
export interface RunsOfScan {
  /** The rows that have changed since the scan began. */
  readonly changed: readonly string[];
  /** In order, without overlaps. Valid until the next await. */
  all(): readonly TombstoneRun[];
  add(run: TombstoneRun): void;
}

/** A change makes the next listing read this many tombstones again. */
export const runRowsMax = 128;
/** Reading a shorter run costs less than the seek past it. */
const loneRowsMin = 64;

const bytesOf = ({ from, until }: TombstoneRun): number => 128 + from.length + until.length;

export class TombstoneRuns {
  private readonly bytesMax: number;
  private bytes = 0;
  private readonly byPartition = new Map<string, TombstoneRun[]>();
  private readonly scans = new Set<{ readonly partition: string; readonly changed: string[] }>();

  constructor(bytesMax = 4 * 1024 * 1024) {
    this.bytesMax = bytesMax;
  }

  async during<T>(partition: string, scan: (runs: RunsOfScan) => Promise<T>): Promise<T> {
    const changed: string[] = [];
    const watch = { partition, changed };
    this.scans.add(watch);
    try {
      return await scan({
        changed,
        all: () => this.byPartition.get(partition) ?? [],
        add: (run) => {
          if (!changed.some((name) => contains(run, name))) this.add(partition, run);
        },
      });
    } finally {
      this.scans.delete(watch);
    }
  }

  rowChanged(partition: string, name: string): void {
    for (const scan of this.scans) if (scan.partition === partition) scan.changed.push(name);
    const runs = this.byPartition.get(partition);
    if (runs === undefined) return;
    const at = runsEndedAt(runs, name);
    const run = runs[at];
    if (run === undefined || !contains(run, name)) return;
    runs.splice(at, 1);
    this.bytes -= bytesOf(run);
    if (runs.length === 0) this.byPartition.delete(partition);
  }

  /** Replaces the runs that it overlaps, and joins short neighbours. */
  private add(partition: string, added: TombstoneRun): void {
    const runs = this.byPartition.get(partition) ?? [];
    let [first, end] = [runsEndedAt(runs, added.from), runsBegunBefore(runs, added.until)];
    const before = runs[first - 1]?.until === added.from ? runs[first - 1] : undefined;
    const after = runs[end]?.from === added.until ? runs[end] : undefined;
    if (!before && !after && added.rows < loneRowsMin) return;
    let run = added;
    if (before && before.rows + run.rows <= runRowsMax)
      [run, first] = [joined(before, run), first - 1];
    if (after && after.rows + run.rows <= runRowsMax) [run, end] = [joined(run, after), end + 1];
    for (const replaced of runs.splice(first, end - first, run)) this.bytes -= bytesOf(replaced);
    this.bytes += bytesOf(run);
    this.byPartition.set(partition, runs);
    if (this.bytes > this.bytesMax) this.shrink();
  }

  /** Halves the cache: each of the shorter runs joins a neighbour, or is dropped. */
  private shrink(): void {
    for (let rowsMin = 2 * runRowsMax; this.bytes > this.bytesMax / 2; rowsMin *= 2) {
      this.bytes = 0;
      for (const [partition, runs] of this.byPartition) {
        const longer = lengthened(runs, rowsMin);
        for (const run of longer) this.bytes += bytesOf(run);
        if (longer.length === 0) this.byPartition.delete(partition);
        else this.byPartition.set(partition, longer);
      }
    }
  }
}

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

const contains = ({ from, until }: TombstoneRun, name: string): boolean =>
  compareUtf8(from, name) <= 0 && compareUtf8(name, until) < 0;

export const runsEndedAt = (runs: readonly TombstoneRun[], key: string): number =>
  leading(runs, ({ until }) => compareUtf8(until, key) <= 0);

export const runsBegunBefore = (runs: readonly TombstoneRun[], key: string): number =>
  leading(runs, ({ from }) => compareUtf8(from, key) < 0);

/** The number of runs that match, if those all come first. */
function leading(runs: readonly TombstoneRun[], matches: (run: TombstoneRun) => boolean): number {
  let [low, high] = [0, runs.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const run = runs[middle];
    if (run !== undefined && matches(run)) low = middle + 1;
    else high = middle;
  }
  return low;
}
