/** Applies a write to the open segment and the extent map, in one synchronous step. */
import { assert } from '#common';
import type { Reservation } from '../nbd/exports.ts';
import type { EngineContext } from './context.ts';
import type { SharedRecord } from './head/shared-record.ts';
import type { Overwrite } from './log/write-group.ts';
import { dataEntry, timeEntry, timeLengthOf, zeroEntry } from './map/entries.ts';
import type { PendingSegment } from './pending-segment.ts';
import type { PinSet } from './points/pin-set.ts';
import type { VolumeState } from './reading/reader.ts';
import { copyToBlocks, viewsOf } from './segments/segment-buffer.ts';
import type { SegmentQueue } from './segments/segment-queue.ts';
import { sectorBytes } from './units.ts';

export interface WriterOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly queue: SegmentQueue;
  readonly pins: PinSet;
}

export interface ReservationRequest {
  readonly offset: number;
  readonly length: number;
  readonly onRevoked: () => void;
  /** Whether the volume accepts a write right now. */
  readonly mayCommit: () => boolean;
}

export class Writer {
  private readonly options: WriterOptions;
  /** The guest's writes, and the part of them that overwrote data in memory. */
  writtenBytes = 0;
  absorbedBytes = 0;
  /** The data that the guest's trims have unmapped. */
  trimmedBytes = 0;

  constructor(options: WriterOptions) {
    this.options = options;
  }

  /** False if no buffer is available. `length` must fit a segment. For `kind`, see `entries.ts`. */
  writeNow(
    offset: number,
    source: Buffer,
    from: number,
    length: number,
    kind = dataEntry,
  ): boolean {
    const { queue } = this.options;
    const start = offset / sectorBytes;
    const sectors = length / sectorBytes;
    const isGuests = kind === dataEntry;
    const oldest = isGuests ? queue.group.oldestOf(start, sectors) : undefined;
    if (oldest !== undefined) {
      this.overwrite({ start, sectors, source, from }, oldest);
      return true;
    }
    const open = queue.withSpace(length, !isGuests, start);
    if (open === undefined) return false;
    // An overwrite of moved data would inherit its birth, and backups would miss the change.
    if (!isGuests) open.segment.isOverwritable = false;
    if (!isGuests) open.segment.hasMovedData = true;
    copyToBlocks(open.buffer, open.usedBytes, { buffer: source, at: from, length });
    this.append(open, start, sectors, kind);
    return true;
  }

  /**
   * Reserves the end of the open segment for a write that is still arriving. Undefined if there is
   * no space, another reservation exists, or the write should overwrite in place.
   */
  reserve({ offset, length, onRevoked, mayCommit }: ReservationRequest): Reservation | undefined {
    const { queue, context } = this.options;
    const start = offset / sectorBytes;
    const sectors = length / sectorBytes;
    if (queue.isReserved || queue.group.oldestOf(start, sectors) !== undefined) return undefined;
    const open = queue.withSpace(length, false, start);
    if (open === undefined) return undefined;
    // The write may never arrive. A segment without entries would be left out of the log, and
    // recovery would stop at that gap.
    if (open.entries.count === 0) this.addTime(open, Math.floor(context.clock.latestUs() / 1000));
    const revoked = (): void => onRevoked();
    open.onRevoked = revoked;
    const cancel = (): void => {
      if (open.onRevoked === revoked) open.onRevoked = undefined;
    };
    const commit = (): boolean => {
      assert(open.onRevoked === revoked, 'only a reservation that is still held is committed');
      // A FLUSH may have used up the journal meanwhile.
      if (!mayCommit() || !open.fits(length)) return false;
      cancel();
      this.append(open, start, sectors, dataEntry);
      return true;
    };
    return { views: viewsOf(open.buffer, open.usedBytes, open.usedBytes + length), commit, cancel };
  }

  /** Makes the data after `usedBytes` part of the volume. */
  private append(open: PendingSegment, start: number, sectors: number, kind: number): void {
    const { queue, state } = this.options;
    // Invariant: a dead segment never becomes live again. `points/pin-set.ts` relies on this.
    assert(open.segment.death === 0, 'no data is added to a dead segment');
    if (queue.timed) this.noteTime(open, kind === dataEntry);
    open.add(start, sectors, kind);
    state.map.put(start, sectors, open.segment.slot, open.usedBytes / sectorBytes);
    open.segment.liveSectors += sectors;
    state.segments.liveSectors += sectors;
    open.fill(start, sectors);
    if (kind === dataEntry) this.writtenBytes += sectors * sectorBytes;
    queue.noteWrite();
  }

  /** Unmaps the range. False if no segment is available for the entry. */
  zeroNow(offset: number, length: number): boolean {
    const { queue, state } = this.options;
    const start = offset / sectorBytes;
    const sectors = length / sectorBytes;
    if (state.map.isHole(start, sectors)) return true;
    const open = queue.withSpace(0, true);
    if (open === undefined) return false;
    if (queue.timed) this.noteTime(open, true);
    open.add(start, sectors, zeroEntry);
    const { liveSectors } = state.segments;
    state.map.cut(start, sectors);
    this.trimmedBytes += (liveSectors - state.segments.liveSectors) * sectorBytes;
    queue.noteWrite();
    return true;
  }

  /** Opens a segment without data, if a buffer is available. */
  beginSegment(): void {
    const open = this.options.queue.withSpace(0, true);
    if (open !== undefined) this.noteTime(open, false);
  }

  /** Overwrites data that is still only in memory, in segment `oldest` and later segments. */
  private overwrite(bytes: Overwrite, oldest: number): void {
    const { queue } = this.options;
    // Invariant: with retention every write has its own entry, so any time can be recovered.
    assert(!queue.timed, 'retained data is not overwritten in place');
    // Invariant: recovery rejects an entry without sectors, so none is ever staged.
    assert(bytes.sectors > 0, 'an overwrite has data');
    const draft = this.draft(bytes);
    queue.group.overwrite(bytes, oldest, queue.newest);
    draft?.end();
    this.writtenBytes += bytes.sectors * sectorBytes;
    this.absorbedBytes += bytes.sectors * sectorBytes;
    queue.noteWrite();
  }

  /** Stages the bytes in shared memory, in case the process is killed during the overwrite. */
  private draft({ start, sectors, source, from }: Overwrite): SharedRecord | undefined {
    const { context, queue } = this.options;
    const { draft } = context.sharedSegments;
    if (draft === undefined) return undefined;
    copyToBlocks(draft.data, 0, { buffer: source, at: from, length: sectors * sectorBytes });
    draft.hold(queue.following, start, sectors);
    return draft;
  }

  /** Adds a timestamp entry unless the last timestamp is less than `instantMs` old. */
  private noteTime(open: PendingSegment, isGuests: boolean): void {
    const { clock, settings } = this.options.context;
    const nowMs = Math.floor(clock.latestUs() / 1000);
    if (isGuests) this.options.pins.writtenUs = nowMs * 1000;
    if (nowMs < open.notedMs || nowMs - open.notedMs >= settings.instantMs)
      this.addTime(open, nowMs);
  }

  private addTime(open: PendingSegment, nowMs: number): void {
    open.notedMs = nowMs;
    open.add(nowMs, timeLengthOf(this.options.context.settings.instantMs), timeEntry);
  }
}
