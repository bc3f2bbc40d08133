/** Device statistics: live bytes per log file, rows and blobs. They are updated in the index's batches, so they are correct after a restart. */
import type { Sums } from '../digest.ts';
import { decodeAggregate, encodeAggregate } from '../index/aggregate-entry.ts';
import type { IndexStore } from '../index/index-store.ts';
import { fileKey } from '../index/keys.ts';
import { DeadRecords } from '../log/dead-records.ts';
import type { LogPosition } from '../log/log.ts';

export interface Counters {
  rows: number;
  blobs: number;
  /** Bytes of blob files that a blob refers to. */
  blobFileBytes: number;
  promises: number;
  quarantined: number;
}

export interface FileStats {
  /** Bytes of records that the index refers to. */
  live: number;
  /** Bytes of blob tombstones, needed as long as an older file may hold what they deleted. */
  tombstones: number;
  /** Where its indexed records end. */
  end: number;
}

export class Ledger {
  counters: Counters = { rows: 0, blobs: 0, blobFileBytes: 0, promises: 0, quarantined: 0 };
  /** Bad records that a good one has replaced since the start. */
  healed = 0;
  readonly files = new Map<number, FileStats>();
  readonly dead = new DeadRecords();
  /** Files that changed since the last `write`, and what was known of them then. */
  private touched = new Map<number, FileStats | undefined>();
  /** Those that changed since the last `write`, by their names in the index. */
  private aggregates = new Map<string, Sums>();
  private written = { counters: { ...this.counters }, healed: 0 };

  statsOf(file: number): FileStats {
    this.touch(file);
    let stats = this.files.get(file);
    if (stats === undefined) {
      stats = { live: 0, tombstones: 0, end: 0 };
      this.files.set(file, stats);
    }
    return stats;
  }

  /** For the caller to change. */
  aggregateOf(name: string, index: IndexStore): Sums {
    let sums = this.aggregates.get(name);
    if (sums === undefined) {
      sums = decodeAggregate(index.get(name));
      this.aggregates.set(name, sums);
    }
    return sums;
  }

  /** As it was left. */
  start(counters: Counters): void {
    this.counters = counters;
    this.written = { counters: { ...counters }, healed: 0 };
  }

  private touch(file: number): void {
    if (this.touched.has(file)) return;
    const stats = this.files.get(file);
    this.touched.set(file, stats && { ...stats });
  }

  /** Takes back everything since the last `write`. */
  undo(): void {
    for (const [file, stats] of this.touched) {
      if (stats === undefined) this.files.delete(file);
      else this.files.set(file, stats);
    }
    this.touched = new Map();
    this.aggregates = new Map();
    this.counters = { ...this.written.counters };
    this.healed = this.written.healed;
  }

  /** The record there is referred to. */
  addLive(place: LogPosition, bytes: number): void {
    this.statsOf(place.file).live += bytes;
    this.dead.delete(place);
  }

  /** Files that are gone already have nothing to be taken off. */
  dropLive(place: LogPosition, bytes: number): void {
    if (!this.files.has(place.file)) return;
    this.statsOf(place.file).live -= bytes;
    this.dead.add(place);
  }

  /** All of it was recounted, but for the tombstones. */
  recounted(counters: Counters, live: ReadonlyMap<number, number>): void {
    this.counters = counters;
    for (const file of this.files.keys()) {
      const stats = this.statsOf(file);
      stats.live = (live.get(file) ?? 0) + stats.tombstones;
    }
  }

  forget(file: number): void {
    this.touch(file);
    this.files.delete(file);
    this.dead.forget(file);
  }

  reach(position: LogPosition): void {
    const stats = this.statsOf(position.file);
    stats.end = Math.max(stats.end, position.offset);
  }

  /** Puts what changed since the last call into a batch. */
  write(batch: Map<string, string | undefined>): void {
    for (const file of this.touched.keys()) {
      const stats = this.files.get(file);
      const text =
        stats === undefined ? undefined : `${stats.live} ${stats.tombstones} ${stats.end}`;
      batch.set(fileKey(file), text);
    }
    this.touched = new Map();
    for (const [name, sums] of this.aggregates) batch.set(name, encodeAggregate(sums));
    this.aggregates = new Map();
    this.written = { counters: { ...this.counters }, healed: this.healed };
  }

  readFile(number: number, text: string): void {
    const [live = 0, tombstones = 0, end = 0] = text.split(' ').map(Number);
    this.files.set(number, { live, tombstones, end });
  }

  get liveBytes(): number {
    let total = 0;
    for (const stats of this.files.values()) total += stats.live;
    return total;
  }
}

/** A link of the chain of batches: up to where the log is indexed, and the counters at that point. */
export interface Link extends Counters, LogPosition {
  readonly group: number;
}

export function writeLink(
  { file, offset }: LogPosition,
  group: number,
  counters: Counters,
): string {
  const { rows, blobs, blobFileBytes, promises, quarantined } = counters;
  return `${file} ${offset} ${group} ${rows} ${blobs} ${blobFileBytes} ${promises} ${quarantined}`;
}

export function readLink(text: string): Link {
  const [
    file = 0,
    offset = 0,
    group = 0,
    rows = 0,
    blobs = 0,
    blobFileBytes = 0,
    promises = 0,
    quarantined = 0,
  ] = text.split(' ').map(Number);
  return { file, offset, group, rows, blobs, blobFileBytes, promises, quarantined };
}
