/**
 * Plans a sparse scan as a series of index scans. Between them it skips the cached ranges, and
 * seeks past a common prefix whose first live row it has found.
 *
 * A position is the index key before which the walk stands, in either direction.
 */
import { afterPrefix, compareUtf8 } from '#common';
import { commonPrefixOf, type Row, type SparseScan, scanRowsMax } from '#wire';
import { addSums, emptySums, type Sums, sumsOfOmitted } from '../../digest.ts';
import type { IndexRange } from '../../index/index-store.ts';
import type { RowFilter, ScannedPage } from '../scanned-page.ts';
import { begunBefore, endedAt } from './key-ranges.ts';
import type { RowState } from './row-state.ts';
import { type CacheOfScan, runRowsMax } from './scan-cache.ts';

/** With `scanRowsMax` entries, bounds the time of one call on a cold hard disk. */
const stepsMax = 128;
/** After a seek, a few entries more show whether the common prefixes have become small. */
const entriesMin = 4;
/** A seek costs more than reading this many entries. */
const entriesPerSeek = 32;

export interface WalkParts {
  readonly sparse: SparseScan;
  /** The start of all index keys of the partition key. */
  readonly keyPrefix: string;
  readonly range: IndexRange;
  readonly cache: CacheOfScan;
}

export class SparseWalk implements RowFilter {
  readonly omitted = emptySums();
  private readonly parts: WalkParts;
  private readonly isReverse: boolean;
  private readonly end: string;
  private position: string;
  /** The common prefix of the last row that was returned, if that row is live. */
  private group: string | undefined;
  /** The tombstones that were read between `runStart` and the position. */
  private run: Sums = emptySums();
  private runStart: string;
  private step = { stop: '', limit: 0, entries: 0, rows: 0, tombstones: 0 };
  private steps = 0;
  private entries = 0;
  private tombstonesMax: number;

  constructor(parts: WalkParts) {
    const { range, sparse, keyPrefix } = parts;
    const within = keyPrefix + sparse.prefix;
    const beyond = afterPrefix(within) ?? range.until;
    const from = range.afterFrom === true ? `${range.from}\0` : range.from;
    const until = range.throughUntil === true ? `${range.until}\0` : range.until;
    const low = compareUtf8(from, within) > 0 ? from : within;
    const high = compareUtf8(until, beyond) < 0 ? until : beyond;
    this.parts = parts;
    this.isReverse = range.reverse === true;
    [this.position, this.end] = this.isReverse ? [high, low] : [low, high];
    this.runStart = this.position;
    this.tombstonesMax = sparse.tombstonesMax;
  }

  get isSnapshot(): boolean {
    return this.steps <= 1 || this.parts.cache.changed.length === 0;
  }

  /** The next index scan, which must take its snapshot without an await in between. */
  beginStep(page: ScannedPage): IndexRange {
    if (this.steps >= stepsMax || this.entries >= scanRowsMax) {
      // The page ends with the next row or tombstone, from which the caller continues.
      this.tombstonesMax = this.omitted.rows;
      page.limit = page.rows.length + 1;
    }
    let stop: string;
    do {
      const readUntil = this.position;
      stop = page.hasRoom ? this.passRuns() : this.end;
      // Done only now, since the run that was read may be joined with the first run that was
      // skipped.
      if (this.position !== readUntil) this.endRun(readUntil);
    } while (this.passSeek(page));
    const limit = this.entriesFor(page.limit - page.rows.length);
    this.step = { stop, limit, entries: 0, rows: 0, tombstones: 0 };
    const [from, until] = this.isReverse ? [stop, this.position] : [this.position, stop];
    return { ...this.parts.range, from, afterFrom: false, until, throughUntil: false, limit };
  }

  /** False at the end of the range. `isCut`: the step has left entries unread. */
  endStep(isCut: boolean): boolean {
    const { stop, limit, entries } = this.step;
    this.steps += 1;
    this.entries += entries;
    if (isCut || entries === limit) return true;
    if (stop === this.end) this.endRun();
    else if (this.isBefore(stop)) this.position = stop;
    return stop !== this.end;
  }

  skips(sort: string): boolean {
    this.step.entries += 1;
    return this.group !== undefined && sort.startsWith(this.group);
  }

  omits(sort: string, row: Row | RowState): boolean {
    const { keyPrefix, cache } = this.parts;
    if (row.deleted && this.omitted.rows < this.tombstonesMax) {
      if (this.run.rows === runRowsMax) this.endRun();
      const sums = sumsOfOmitted(sort, row.version);
      addSums(this.omitted, sums);
      addSums(this.run, sums);
      this.position = this.past(sort);
      this.step.tombstones += 1;
      return true;
    }
    const { run, runStart: from } = this;
    this.passRow(sort, row.deleted);
    // A row without a sort key has its metadata in the log.
    if (this.group !== undefined && !this.isReverse && 'sort' in row)
      cache.addSeek({ ...run, from, until: `${keyPrefix}${sort}\0`, row });
    this.step.rows += 1;
    return false;
  }

  private past(sort: string): string {
    return `${this.parts.keyPrefix}${sort}${this.isReverse ? '' : '\0'}`;
  }

  private passRow(sort: string, isDeleted: boolean): void {
    const { sparse, keyPrefix } = this.parts;
    this.endRun();
    this.group = isDeleted ? undefined : commonPrefixOf(sort, sparse);
    if (this.group === undefined || this.isReverse) this.position = this.past(this.group ?? sort);
    else {
      const after = afterPrefix(this.group);
      this.position = after === undefined ? this.end : keyPrefix + after;
    }
    this.runStart = this.position;
  }

  /** Adds the next row to the page, if the cache has it. */
  private passSeek(page: ScannedPage): boolean {
    if (this.isReverse || !page.hasRoom) return false;
    const seek = this.parts.cache.seekFrom(this.position);
    if (seek === undefined || compareUtf8(seek.until, this.end) > 0) return false;
    if (this.omitted.rows + seek.rows > this.tombstonesMax) return false;
    addSums(this.omitted, seek);
    page.push(seek.row);
    this.passRow(seek.row.sort, false);
    return true;
  }

  /**
   * Asks for many entries if the last step found tombstones or small common prefixes, and otherwise
   * for few.
   */
  private entriesFor(missingRows: number): number {
    const { entries, rows, tombstones } = this.step;
    // One extra row shows whether more follow.
    if (this.parts.sparse.delimiter === '')
      return Math.max(missingRows + 1, Math.min(1024, 4 * tombstones));
    if (this.steps === 0) return Math.min(missingRows + 1, 2 * entriesPerSeek);
    const needed = Math.ceil(((missingRows + 1) * entries) / Math.max(1, rows));
    const promising = Math.min(needed, rows > 1 ? entriesPerSeek * rows : 0);
    return Math.min(1024, Math.max(entriesMin, promising, 4 * tombstones));
  }

  /** Skips the runs that begin at the position. Returns where the next run begins, or the end. */
  private passRuns(): string {
    if (this.omitted.rows === this.tombstonesMax) return this.end;
    const { isReverse } = this;
    const runs = this.parts.cache.runs();
    const first = begunBefore(runs, isReverse ? this.end : this.position);
    const last = endedAt(runs, isReverse ? this.position : this.end) - 1;
    for (let passed = 0; passed <= last - first; passed++) {
      const run = runs[isReverse ? last - passed : first + passed];
      if (run === undefined || this.omitted.rows + run.rows > this.tombstonesMax) break;
      const start = isReverse ? run.until : run.from;
      if (start !== this.position) return start;
      addSums(this.omitted, run);
      this.position = isReverse ? run.from : run.until;
    }
    return this.end;
  }

  private endRun(position = this.position): void {
    const { runStart } = this;
    this.runStart = this.position;
    if (runStart === position) return;
    const [from, until] = this.isReverse ? [position, runStart] : [runStart, position];
    this.parts.cache.addRun({ ...this.run, from, until });
    this.run = emptySums();
  }

  private isBefore(key: string): boolean {
    return (this.isReverse ? -1 : 1) * compareUtf8(this.position, key) < 0;
  }
}
