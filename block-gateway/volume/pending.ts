/** A segment that is not in the store yet: being filled, or sealed and waiting. */

import { assert } from '#common';
import type { KeptRecord } from './head/kept-record.ts';
import type { LogFile } from './log/log-files.ts';
import { batchBytes } from './log/log-format.ts';
import { EntryList, entriesMax } from './map/entries.ts';
import { capacityOf } from './segments/line-memory.ts';
import { coldLines } from './segments/packing.ts';
import { type SegmentExtent, segmentHeaderBytes } from './segments/segment-format.ts';
import type { Segment } from './segments/segments.ts';

/** A write may bring a note of the time with it. */
const spareEntries = 2;

/** A segment of the previous run that the store did not accept under the new epoch. */
export interface RecoveredSegment {
  readonly segment: Segment;
  readonly previous: SegmentExtent;
  readonly entries: EntryList;
  /** A segment buffer that is exactly full. */
  readonly memory: Buffer;
  readonly replacesBlob: boolean;
}

export class Pending {
  readonly segment: Segment;
  readonly buffer: Buffer;
  /** Of data in the buffer. */
  readonly capacityBytes: number;
  readonly previous: SegmentExtent;
  readonly entries: EntryList;
  /** False when its buffer is not the pool's. */
  readonly isPooled: boolean;
  /** Recovery found it and could not store it (`log/backlog.ts`). */
  readonly isRecovered: boolean;
  /** The store has it under an earlier epoch, and that blob is deleted once this one counts. */
  readonly replacesBlob: boolean;
  /** The same for the next process, if this one is killed. */
  private readonly record: KeptRecord | undefined;
  /** Its batches go to the storage nodes instead of this host's log. */
  readonly replicated: boolean;
  /** When the last note of the time was made among its entries, in milliseconds. */
  notedMs = 0;
  usedBytes: number;
  /** Which lines hold nothing new and may be packed; none when empty. */
  coldLines: readonly boolean[] = [];
  /** So many segments that follow have parts of the same writes: it counts only with all of them. */
  together = 0;
  /** The log file that holds its batches, once there is one. */
  logFile: LogFile | undefined;
  logPosition = 0;
  logBatches = 0;
  loggedEntries = 0;
  loggedBytes = 0;
  /** A batch did not get there, so those that follow it would be worth nothing: only the store makes the segment safe. */
  isLogBroken = false;
  /** A batch is being written: the log file can't be let go. */
  logging = false;
  /** Uploads whose replicas may still read the buffer. */
  uploads = 0;
  /** A replica was out of reach in the middle of an upload: the buffer may still be read, and is never filled again. */
  mayBeRead = false;
  /** The volume was closed meanwhile: the buffer goes back to the pool when the last upload lets go of it. */
  abandoned = false;
  /** A checkpoint has replaced it before it was stored. */
  isDropped = false;
  /** A full store has refused it. */
  isRefused = false;
  /** Set while a write is being received into the memory after `usedBytes`. */
  onRevoked: (() => void) | undefined;

  constructor(
    segment: Segment,
    buffer: Buffer,
    options: {
      readonly previous: SegmentExtent;
      readonly replicated: boolean;
      readonly record: KeptRecord | undefined;
      readonly isPooled: boolean;
      readonly recovered?: RecoveredSegment;
    },
  ) {
    const { previous, replicated, record, isPooled, recovered } = options;
    this.entries = recovered?.entries ?? new EntryList();
    this.capacityBytes = capacityOf(buffer);
    this.usedBytes = recovered === undefined ? 0 : this.capacityBytes;
    this.isPooled = isPooled;
    this.isRecovered = recovered !== undefined;
    this.replacesBlob = recovered?.replacesBlob === true;
    this.record = record;
    this.replicated = replicated;
    this.segment = segment;
    this.buffer = buffer;
    this.previous = previous;
  }

  /** Takes the memory after `usedBytes` back from the write that is being received there. */
  revoke(): void {
    const { onRevoked } = this;
    this.onRevoked = undefined;
    onRevoked?.();
  }

  /** Records a write whose data is already in the buffer. From now on it survives a process crash. */
  add(start: number, sectors: number, kind: number): void {
    assert(this.segment.headerBytes === 0, 'nothing is added to a sealed segment');
    this.entries.add(start, sectors, kind);
    this.record?.add(start, sectors, kind);
  }

  /** Nothing is added any more. What is packed is decided here, because a checkpoint may name the segment before it is stored. */
  seal(mayPack: boolean): void {
    const { segment, entries, usedBytes } = this;
    assert(usedBytes <= this.capacityBytes, 'the data of a segment fits its buffer');
    const cold = mayPack ? coldLines(entries, usedBytes) : [];
    segment.packed = cold.includes(true);
    if (segment.packed) this.coldLines = cold;
    segment.headerBytes = segmentHeaderBytes(entries.count, segment.packed ? usedBytes : 0);
    segment.dataBytes = usedBytes;
  }

  get extent(): SegmentExtent {
    return { entries: this.entries.count, dataBytes: this.usedBytes };
  }

  /** Whether one more entry with so many bytes fits, the log file included. */
  fits(bytes: number, logFileBytes: number): boolean {
    if (
      this.usedBytes + bytes > this.capacityBytes ||
      this.entries.count + spareEntries > entriesMax
    )
      return false;
    const entries = this.entries.count + spareEntries - this.loggedEntries;
    const data = this.usedBytes + bytes - this.loggedBytes;
    return this.logPosition + batchBytes(entries, data) <= logFileBytes;
  }
}
