/** Device statistics: live bytes per log file, rows and blobs. They are updated in the index's batches, so they are correct after a restart. */
import type { Sums } from '../digest.ts';
import { decodeAggregate, encodeAggregate } from '../index/aggregate-entry.ts';
import { fileKey } from '../index/keys.ts';
import { DeadRecords } from '../log/dead-records.ts';
import { type FileStats, FileUsage } from '../log/file-usage.ts';
import type { LogPosition } from '../log/log.ts';

export interface Counters {
  rows: number;
  blobs: number;
  /** Bytes of blob files that a blob refers to. */
  blobFileBytes: number;
  promises: number;
  quarantined: number;
}

/** In the index: no blob entry names a slot of this number or above. */
export const nextSlotKey = 's';

export class Ledger {
  counters: Counters = { rows: 0, blobs: 0, blobFileBytes: 0, promises: 0, quarantined: 0 };
  /** Bad records that a good one has replaced since the start. */
  healed = 0;
  /** As of the last `write`. */
  readonly files = new FileUsage();
  readonly dead = new DeadRecords();
  /** Files that changed since the last `write`, and what they are now. */
  private touched = new Map<number, FileStats | undefined>();
  /** Those that changed since the last `write`, by their names in the index. */
  private aggregates = new Map<string, Sums>();
  /** Undefined while it is not known. It is written with the first batch that could name such a slot. */
  nextSlot: number | undefined;
  private writtenNextSlot: number | undefined;
  private written = { counters: { ...this.counters }, healed: 0 };

  /** For the caller to change. */
  statsOf(file: number): FileStats {
    let stats = this.touched.get(file);
    if (stats === undefined) {
      stats = this.find(file) ?? { live: 0, tombstones: 0, end: 0 };
      this.touched.set(file, stats);
    }
    return stats;
  }

  /** With the changes since the last `write`. */
  find(file: number): Readonly<FileStats> | undefined {
    return this.touched.has(file) ? this.touched.get(file) : this.files.find(file);
  }

  /** For the caller to change. */
  aggregateOf(name: string, index: { get(key: string): string | undefined }): Sums {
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

  /** Takes back everything since the last `write`. */
  undo(): void {
    this.touched = new Map();
    this.aggregates = new Map();
    this.counters = { ...this.written.counters };
    this.healed = this.written.healed;
  }

  /** The record there is referred to. */
  addLive(position: LogPosition, bytes: number): void {
    this.statsOf(position.file).live += bytes;
    this.dead.delete(position);
  }

  /** Files that are gone already have nothing to be taken off. */
  dropLive(position: LogPosition, bytes: number): void {
    if (this.find(position.file) === undefined) return;
    this.statsOf(position.file).live -= bytes;
    this.dead.add(position);
  }

  /** All of it was recounted, but for the tombstones. */
  recounted(counters: Counters, live: ReadonlyMap<number, number>): void {
    this.counters = counters;
    for (const file of this.files.numbers()) {
      if (this.find(file) === undefined) continue;
      const stats = this.statsOf(file);
      stats.live = (live.get(file) ?? 0) + stats.tombstones;
    }
  }

  forget(file: number): void {
    this.touched.set(file, undefined);
    this.dead.forget(file);
  }

  reach(position: LogPosition): void {
    const stats = this.statsOf(position.file);
    stats.end = Math.max(stats.end, position.offset);
  }

  /** Puts what changed since the last call into a batch. */
  write(batch: Map<string, string | undefined>): void {
    for (const [file, stats] of this.touched) {
      if (stats === undefined) this.files.delete(file);
      else this.files.set(file, stats);
      const text =
        stats === undefined ? undefined : `${stats.live} ${stats.tombstones} ${stats.end}`;
      batch.set(fileKey(file), text);
    }
    this.touched = new Map();
    if (this.nextSlot !== this.writtenNextSlot) batch.set(nextSlotKey, `${this.nextSlot}`);
    this.writtenNextSlot = this.nextSlot;
    for (const [name, sums] of this.aggregates) batch.set(name, encodeAggregate(sums));
    this.aggregates = new Map();
    this.written = { counters: { ...this.counters }, healed: this.healed };
  }

  readFile(number: number, text: string): void {
    const [live = 0, tombstones = 0, end = 0] = text.split(' ').map(Number);
    this.files.set(number, { live, tombstones, end });
  }

  get liveBytes(): number {
    return this.files.liveBytes;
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
