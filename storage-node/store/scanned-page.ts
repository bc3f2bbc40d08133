/** Decodes the index entries of one scan into a page of rows, up to the page's limits. */
import type { Row } from '#wire';
import { scanBytesMax } from '../checks.ts';
import type { IndexEntry } from '../index/index-store.ts';
import { RowEntries, sumOfKey } from './rows/row-entry.ts';
import type { RowState } from './rows/row-state.ts';

/** Small, because retaining one row retains the buffer of its whole group. */
const decodedAtOnce = 256;

/** Loads a row whose metadata is in the log. `row` is undefined for a corrupt entry. */
export type LoadRowFromLog = (sort: string, row: RowState | undefined) => Promise<Row>;

/** Sees the entries in order. */
export interface RowFilter {
  /** True if the entry is not even decoded. */
  skips(sort: string): boolean;
  omits(sort: string, row: Row | RowState): boolean;
}

export class ScannedPage {
  readonly rows: Row[] = [];
  full = false;
  limit: number;
  private readonly prefixLength: number;
  private readonly prefixSum: number;
  private readonly rowBehind: LoadRowFromLog;
  private bytes = 0;
  private readonly reads: Promise<void>[] = [];

  constructor(limit: number, prefix: string, rowBehind: LoadRowFromLog) {
    this.limit = limit;
    this.prefixLength = prefix.length;
    this.prefixSum = sumOfKey(prefix);
    this.rowBehind = rowBehind;
  }

  get hasRoom(): boolean {
    return this.rows.length < this.limit && this.bytes < scanBytesMax;
  }

  push(row: Row): void {
    this.bytes += row.meta.length;
    this.rows.push(row);
  }

  take(entries: readonly IndexEntry[], filter?: RowFilter): void {
    for (let at = 0; at < entries.length; at += decodedAtOnce) {
      const group = entries.slice(at, at + decodedAtOnce);
      const values = new RowEntries(group.map(([, text]) => text));
      for (let index = 0; index < group.length; index++) {
        this.full = !this.hasRoom;
        if (this.full) return;
        const sort = group[index]?.[0].slice(this.prefixLength) ?? '';
        if (filter?.skips(sort) !== true) this.add(values, index, sort, filter);
      }
    }
  }

  private add(values: RowEntries, index: number, sort: string, filter?: RowFilter): void {
    const keySum = sumOfKey(sort, this.prefixSum);
    const row = values.row(index, keySum, sort);
    const state = row === undefined ? values.state(index, keySum) : undefined;
    const intact = row ?? state;
    if (intact !== undefined && filter?.omits(sort, intact) === true) return;
    if (row === undefined) this.addBehind(sort, state);
    else this.push(row);
  }

  private addBehind(sort: string, state: RowState | undefined): void {
    const row = this.rowBehind(sort, state);
    this.bytes += state?.metaLength ?? 0;
    const at = this.rows.length++;
    const read = row.then((loaded) => {
      this.rows[at] = loaded;
    });
    // Awaited in `complete`, unless the scan fails first.
    read.catch(() => {});
    this.reads.push(read);
  }

  /** Until this resolves, `rows` has holes for the rows whose metadata is in the log. */
  async complete(): Promise<void> {
    await Promise.all(this.reads.splice(0));
  }
}
