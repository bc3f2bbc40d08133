/** Volume writes update the open segment and the extent map in one synchronous step, or overwrite in place (`write-group.ts`). Without a free buffer they wait. */
import type { EngineContext } from './context.ts';
import type { KeptRecord } from './head/kept-record.ts';
import type { NewBytes } from './log/write-group.ts';
import { dataEntry, timeEntry, zeroEntry } from './map/entries.ts';
import type { Pending } from './pending.ts';
import type { VolumeState } from './reading/reader.ts';
import type { SegmentQueue } from './segments/segment-queue.ts';
import { sectorBytes } from './units.ts';

export interface WriterOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly queue: SegmentQueue;
}

export class Writer {
  private readonly options: WriterOptions;
  writtenBytes = 0;

  constructor(options: WriterOptions) {
    this.options = options;
  }

  /** Takes the data, if there is space for it now. Bytes; at most a segment. `kind`: whose writing it is (`entries.ts`). */
  writeNow(
    offset: number,
    source: Buffer,
    from: number,
    length: number,
    kind = dataEntry,
  ): boolean {
    const { queue, state } = this.options;
    const start = offset / sectorBytes;
    const sectors = length / sectorBytes;
    const isGuests = kind === dataEntry;
    if (isGuests && this.overwriteNow({ start, sectors, source, from })) {
      this.writtenBytes += length;
      queue.noteWrite();
      return true;
    }
    const open = queue.withSpace(length, !isGuests);
    if (open === undefined) return false;
    // What reclaim moved says when it was first written, and so would what took its place.
    if (!isGuests) open.segment.absorbs = false;
    source.copy(open.buffer, open.usedBytes, from, from + length);
    if (queue.timed) this.noteTime(open);
    open.add(start, sectors, kind);
    state.map.put(start, sectors, open.segment.slot, open.usedBytes / sectorBytes);
    open.segment.liveSectors += sectors;
    state.segments.liveSectors += sectors;
    open.usedBytes += length;
    this.writtenBytes += length;
    queue.noteWrite();
    return true;
  }

  /** Makes the range read as zeros, if there is space to say so now. */
  zeroNow(offset: number, length: number): boolean {
    const { queue, state } = this.options;
    const start = offset / sectorBytes;
    const sectors = length / sectorBytes;
    if (state.map.isHole(start, sectors)) return true;
    const open = queue.withSpace(0, true);
    if (open === undefined) return false;
    if (queue.timed) this.noteTime(open);
    open.add(start, sectors, zeroEntry);
    state.map.cut(start, sectors);
    queue.noteWrite();
    return true;
  }

  /** Begins a segment that changes nothing, if there is space for one. */
  beginSegment(): void {
    const open = this.options.queue.withSpace(0, true);
    if (open !== undefined) this.noteTime(open);
  }

  /** Overwrites older data in place, if all of it is still only in memory. */
  private overwriteNow(bytes: NewBytes): boolean {
    const { group, newest } = this.options.queue;
    const oldest = group.oldestOf(bytes);
    if (oldest === undefined) return false;
    const draft = this.draft(bytes);
    group.overwrite(bytes, oldest, newest);
    draft?.end();
    return true;
  }

  /** Puts the bytes where the next process finds them, if this one is killed before they have taken their place. */
  private draft({ start, sectors, source, from }: NewBytes): KeptRecord | undefined {
    const { context, queue } = this.options;
    const { draft } = context.kept;
    if (draft === undefined) return undefined;
    source.copy(draft.data, 0, from, from + sectors * sectorBytes);
    draft.hold(queue.following, start, sectors);
    return draft;
  }

  /** Says among the entries what time it is, when the last such note says another. */
  private noteTime(open: Pending): void {
    const { clock, settings } = this.options.context;
    const nowMs = Math.floor(clock.nowUs() / 1000);
    if (Math.abs(nowMs - open.notedMs) < settings.instantMs) return;
    open.notedMs = nowMs;
    open.add(nowMs, 1, timeEntry);
  }
}
