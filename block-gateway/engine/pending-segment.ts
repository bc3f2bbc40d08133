/** A segment that is not stored yet: open, or sealed and awaiting upload. */

import { assert } from '#common';
import type { SharedRecord } from './head/shared-record.ts';
import { EntryList, entriesMax } from './map/entries.ts';
import { findColdBlocks } from './segments/compression.ts';
import { capacityOf } from './segments/segment-buffer.ts';
import { type SegmentExtent, segmentHeaderBytes } from './segments/segment-format.ts';
import type { Segment } from './segments/segments.ts';
import { cacheBlockBytes, sectorBytes } from './units.ts';

/** A write may add a timestamp entry as well as its own. */
const spareEntries = 2;
/** Bounds the records that recovery lists and reads for one segment. */
const journalRecordsMax = 2048;

/** A segment of the previous run that a full cluster rejected under the new epoch. */
export interface RecoveredSegment {
  readonly segment: Segment;
  readonly previous: SegmentExtent;
  readonly entries: EntryList;
  /** A segment buffer that is exactly full. */
  readonly memory: Buffer;
  readonly replacesBlob: boolean;
}

export class PendingSegment {
  readonly segment: Segment;
  readonly buffer: Buffer;
  /** The buffer's capacity for data, without trailers. */
  readonly capacityBytes: number;
  readonly previous: SegmentExtent;
  readonly entries: EntryList;
  readonly isPooled: boolean;
  /** Recovered, but rejected by a full cluster (`log/backlog.ts`). */
  readonly isRecovered: boolean;
  /** A copy is stored under an earlier epoch, and is deleted when recovery completes. */
  readonly replacesBlob: boolean;
  /** The copy of the entries in shared memory, for the next process. */
  private readonly record: SharedRecord | undefined;
  /** The value of the last timestamp entry. */
  notedMs = 0;
  usedBytes: number;
  /** The writes that did not begin where the previous write ended. */
  jumps = 0;
  /** Where the segment's first write began, and its last write ended. */
  firstSector: number | undefined;
  nextSector: number | undefined;
  /**
   * False if the segment's moved data was only put in order, and is as likely to be read as any
   * other data.
   */
  mayBeCold = true;
  /** The cache blocks that hold only moved data and may be compressed. Empty if there is none. */
  coldBlocks: readonly boolean[] = [];
  /**
   * A FLUSH has sealed the segment early, and waits for its upload (`segments/short-segments.ts`).
   */
  isShort = false;
  /** The number of later segments in the same write group. */
  together = 0;
  logBatches = 0;
  loggedEntries = 0;
  loggedBytes = 0;
  /**
   * A batch failed. Later batches would follow a gap, so only the upload makes the segment durable.
   */
  isLogBroken = false;
  /** A batch is being written, so the journal must not be deleted. */
  logging = false;
  /** Uploads whose replicas may still read the buffer. */
  uploads = 0;
  /** A replica became unreachable mid-upload and may still read the buffer: never reuse it. */
  mayBeRead = false;
  /** The volume is closed. The last upload to finish returns the buffer to the pool. */
  abandoned = false;
  /** A checkpoint has replaced the segment before it was stored. */
  isDropped = false;
  /** A full cluster has rejected the segment. */
  isRefused = false;
  /** Set while a write is being received into the memory after `usedBytes`. */
  onRevoked: (() => void) | undefined;

  constructor(
    segment: Segment,
    buffer: Buffer,
    options: {
      readonly previous: SegmentExtent;
      readonly record: SharedRecord | undefined;
      readonly isPooled: boolean;
      readonly recovered?: RecoveredSegment;
    },
  ) {
    const { previous, record, isPooled, recovered } = options;
    this.entries = recovered?.entries ?? new EntryList();
    this.capacityBytes = capacityOf(buffer);
    this.usedBytes = recovered === undefined ? 0 : this.capacityBytes;
    this.isPooled = isPooled;
    this.isRecovered = recovered !== undefined;
    this.replacesBlob = recovered?.replacesBlob === true;
    this.record = record;
    this.segment = segment;
    this.buffer = buffer;
    this.previous = previous;
  }

  /** Revokes the reservation of the memory after `usedBytes`, if there is one. */
  revoke(): void {
    const { onRevoked } = this;
    this.onRevoked = undefined;
    onRevoked?.();
  }

  /** Records a write whose data is in the buffer. It then survives a process crash. */
  add(start: number, sectors: number, kind: number): void {
    assert(this.segment.headerBytes === 0, 'nothing is added to a sealed segment');
    this.entries.add(start, sectors, kind);
    this.record?.add(start, sectors, kind);
  }

  /** Counts the data of a write that `add` has recorded. */
  fill(start: number, sectors: number): void {
    if (start !== (this.nextSector ?? start)) this.jumps++;
    this.firstSector ??= start;
    this.nextSector = start + sectors;
    this.usedBytes += sectors * sectorBytes;
  }

  /** Decides on compression now, because a checkpoint may list the segment before its upload. */
  seal(mayPack: boolean): void {
    const { segment, entries, usedBytes } = this;
    assert(usedBytes <= this.capacityBytes, 'the data of a segment fits its buffer');
    const cold = mayPack ? findColdBlocks(entries, usedBytes) : [];
    segment.packed = cold.includes(true);
    if (segment.packed) this.coldBlocks = cold;
    segment.headerBytes = segmentHeaderBytes(entries.count, segment.packed ? usedBytes : 0);
    segment.dataBytes = usedBytes;
  }

  /** Whether the segment holds sequential or long writes. */
  get isInOrder(): boolean {
    return this.jumps * cacheBlockBytes <= this.usedBytes;
  }

  get isMostlyUnlogged(): boolean {
    return this.usedBytes - this.loggedBytes > this.capacityBytes / 2;
  }

  /**
   * Whether a FLUSH waits for the segment's upload. Journaled data is sent again with its segment.
   */
  get skipsJournal(): boolean {
    return this.isShort || this.isMostlyUnlogged;
  }

  get extent(): SegmentExtent {
    return { entries: this.entries.count, dataBytes: this.usedBytes };
  }

  /** Whether another write of `bytes` fits both the buffer and the journal. */
  fits(bytes: number): boolean {
    return (
      this.usedBytes + bytes <= this.capacityBytes &&
      this.entries.count + spareEntries <= entriesMax &&
      this.logBatches < journalRecordsMax
    );
  }
}
