/** Store statistics. They share the index batches of their changes, so they are crash-safe. */
import type { Sums } from '../digest.ts';
import { decodeAggregate, encodeAggregate } from '../index/aggregate-entry.ts';
import { fileKey } from '../index/keys.ts';
import { DeadRecords } from '../log/dead-records.ts';
import { type FileStats, FileUsage } from '../log/file-usage.ts';
import type { LogPosition } from '../log/log.ts';

export interface Counters {
  rows: number;
  blobs: number;
  blobFileBytes: number;
  promises: number;
  quarantined: number;
}

/** The index key of the slot high-water mark: no blob refers to this slot or a higher one. */
export const nextSlotKey = 's';

export function emptyCounters(): Counters {
  return { rows: 0, blobs: 0, blobFileBytes: 0, promises: 0, quarantined: 0 };
}

export class Ledger {
  counters = emptyCounters();
  /** Quarantined records that were repaired since startup. */
  healed = 0;
  /** The records that were replaced, deleted or moved since startup. */
  readonly dropped = { records: 0, bytes: 0 };
  /** How much the live records of blobs have grown since startup. */
  blobRecordGrowthBytes = 0;
  /** As of the last `write`. */
  readonly files = new FileUsage();
  readonly dead = new DeadRecords();
  /** Files that changed since the last `write`. Undefined marks a removed file. */
  private touched = new Map<number, FileStats | undefined>();
  /** Aggregates that changed since the last `write`, by index key. */
  private aggregates = new Map<string, Sums>();
  /** Undefined while unknown. Written with the first batch that could refer to a new slot. */
  nextSlot: number | undefined;
  private writtenNextSlot: number | undefined;
  private written = { counters: { ...this.counters }, healed: 0 };

  /** Returns a mutable entry, which the next `write` stores. */
  statsOf(file: number): FileStats {
    let stats = this.touched.get(file);
    if (stats === undefined) {
      stats = this.find(file) ?? { live: 0, tombstones: 0, end: 0 };
      this.touched.set(file, stats);
    }
    return stats;
  }

  /** Includes the changes since the last `write`. */
  find(file: number): Readonly<FileStats> | undefined {
    return this.touched.has(file) ? this.touched.get(file) : this.files.find(file);
  }

  /** Returns a mutable entry, which the next `write` stores. */
  aggregateOf(name: string, index: { get(key: string): string | undefined }): Sums {
    let sums = this.aggregates.get(name);
    if (sums === undefined) {
      sums = decodeAggregate(index.get(name));
      this.aggregates.set(name, sums);
    }
    return sums;
  }

  start(counters: Counters): void {
    this.counters = counters;
    this.written = { counters: { ...counters }, healed: 0 };
  }

  /** Reverts all changes since the last `write`. */
  undo(): void {
    this.touched = new Map();
    this.aggregates = new Map();
    this.counters = { ...this.written.counters };
    this.healed = this.written.healed;
  }

  addLive(position: LogPosition, bytes: number): void {
    this.statsOf(position.file).live += bytes;
    this.dead.delete(position);
  }

  /** Ignores files that were already removed. */
  dropLive(position: LogPosition, bytes: number): void {
    if (this.find(position.file) === undefined) return;
    this.statsOf(position.file).live -= bytes;
    this.dead.add(position);
    this.dropped.records += 1;
    this.dropped.bytes += bytes;
  }

  /** Installs the result of a recount, which does not cover tombstones. */
  recounted(counters: Counters, live: ReadonlyMap<number, number>): void {
    this.counters = counters;
    for (const file of this.files.numbers()) {
      if (this.find(file) === undefined) continue;
      const stats = this.statsOf(file);
      stats.live = (live.get(file) ?? 0) + stats.tombstones;
    }
  }

  /** Shortens a file whose records from `end` on are dead, or tombstones that were carried. */
  cut(end: LogPosition, tombstoneBytes: number): void {
    const stats = this.statsOf(end.file);
    const droppedBytes = Math.min(tombstoneBytes, stats.tombstones);
    stats.live -= droppedBytes;
    stats.tombstones -= droppedBytes;
    stats.end = end.offset;
  }

  forget(file: number): void {
    this.touched.set(file, undefined);
    this.dead.forget(file);
  }

  reach(position: LogPosition): void {
    const stats = this.statsOf(position.file);
    stats.end = Math.max(stats.end, position.offset);
  }

  /** Adds the changes since the last call to a batch. */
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

/** An entry of the batch chain: the indexed log position, and the counters at that point. */
export interface ChainEntry extends Counters, LogPosition {
  readonly group: number;
}

export function encodeChainEntry(
  { file, offset }: LogPosition,
  group: number,
  counters: Counters,
): string {
  const { rows, blobs, blobFileBytes, promises, quarantined } = counters;
  return `${file} ${offset} ${group} ${rows} ${blobs} ${blobFileBytes} ${promises} ${quarantined}`;
}

export function decodeChainEntry(text: string): ChainEntry {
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
