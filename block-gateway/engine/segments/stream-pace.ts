/**
 * Keeps a stream of writes within a few buffers, by making it wait for its own uploads. New memory
 * can cost more than the rest of a write, and a long stream runs at the upload rate anyway.
 */
import type { Timer } from '#common';
import { type EngineContext, uploadWindow } from '../context.ts';
import type { ExtentLookup } from '../map/extent-map.ts';
import type { PendingSegment } from '../pending-segment.ts';
import type { VolumeState } from '../reading/reader.ts';
import { type BufferOwner, busyPressure } from './buffers.ts';

/** A stream waits this long at most. It then gets new buffers until a segment is stored. */
export const streamPatienceMs = 500;

export class StreamPace {
  private readonly context: EngineContext;
  private readonly state: VolumeState;
  private patience: Timer | undefined;
  private isStalled = false;
  /** The first segment that began after the last FLUSH. */
  unflushedFrom: number;
  /** The last sealed segment was filled by sequential or long writes. */
  private isInOrder = false;
  /** The newest segment began by overwriting recent data, which is better kept in memory. */
  private isRepeating = false;

  constructor(context: EngineContext, state: VolumeState, first: number) {
    this.context = context;
    this.state = state;
    this.unflushedFrom = first;
  }

  get isStreaming(): boolean {
    return this.isInOrder && !this.isRepeating;
  }

  noteSealed({ segment, usedBytes, capacityBytes, isInOrder, isShort }: PendingSegment): void {
    this.isInOrder =
      !segment.hasMovedData && (isShort || usedBytes >= capacityBytes / 2) && isInOrder;
  }

  /** A write to `sector` needs the segment after `newest`. */
  noteOverflow(sector: number, newest: number): void {
    this.isRepeating = this.isRecent(sector, newest);
  }

  /** Whether the sector could be overwritten in memory, had its segment not been uploaded. */
  private isRecent(sector: number, newest: number): boolean {
    const found: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    this.state.map.locate(sector, found);
    if (found.slot < 0) return false;
    const { owner, number } = this.state.segments.get(found.slot);
    const keptMax = this.context.settings.volumeSegmentsMax * busyPressure;
    return owner === undefined && number >= this.unflushedFrom && newest - number <= keptMax;
  }

  /**
   * A buffer for the next segment of a volume that has `unstored` segments, if that segment may
   * begin.
   */
  take(owner: BufferOwner, unstored: number): Buffer | undefined {
    const { buffers, storeSpace } = this.context;
    if (!this.isStreaming || buffers.isWorthGrowing) return buffers.take(owner, 'early');
    if (unstored < uploadWindow || this.isStalled || storeSpace.isRefusing)
      return buffers.take(owner, 'late');
    const buffer = buffers.take(owner, 'never');
    if (buffer === undefined) this.limitWait();
    return buffer;
  }

  private limitWait(): void {
    const { clock, buffers } = this.context;
    this.patience ??= clock.after(streamPatienceMs, () => {
      this.patience = undefined;
      this.isStalled = true;
      buffers.wake();
    });
  }

  /** A slow replica may hold the segment's buffer for long, so the waiting writes try again. */
  noteStored(): void {
    this.isStalled = false;
    if (this.patience === undefined) return;
    this.close();
    this.context.buffers.wake();
  }

  close(): void {
    this.patience?.cancel();
    this.patience = undefined;
  }
}
