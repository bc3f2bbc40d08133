/**
 * The unstored segments of an open volume. Each is open (being filled), sealed (queued or
 * uploading), stored (on a quorum) and then free (its buffer is reused). The writer, flusher and
 * uploader communicate only through this queue.
 *
 * Invariant: the upload of segment n starts only when all up to n - `uploadWindow` are stored.
 */

import { assert, Failure, isFailure, type Timer } from '#common';
import type { ChunkRelease } from '#quorum';
import { type EngineContext, uploadWindow } from '../context.ts';
import { volumeIdBytes } from '../encoding.ts';
import type { SharedLabel } from '../head/shared-record.ts';
import { WriteGroup } from '../log/write-group.ts';
import { PendingSegment, type RecoveredSegment } from '../pending-segment.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { SegmentCipher } from '../segment-cipher.ts';
import { sectorBytes } from '../units.ts';
import { segmentBlobId } from './blob-names.ts';
import type { BufferOwner } from './buffers.ts';
import type { SegmentExtent } from './segment-format.ts';
import { isWorthSealing } from './short-segments.ts';
import { fullGraceMs, storeFull } from './store-space.ts';
import { StoredMark } from './stored-mark.ts';
import { StreamPace } from './stream-pace.ts';

export interface SegmentQueueOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly volumeId: string;
  readonly epoch: number;
  readonly slice: number;
  readonly cipher: SegmentCipher | undefined;
  /** The number of the first segment. */
  readonly first: number;
  /** The length of the preceding segment. */
  readonly previous: SegmentExtent;
  /** Whether writes are timestamped for retention, which rules out in-place overwrites. */
  readonly timed: boolean;
}

export interface SegmentListener {
  /** A segment may be ready for upload, or a request has begun to wait for an upload. */
  onReady?(): void;
  /** The segment was sealed, and the next one has not begun. */
  onBorder?(sealed: PendingSegment): void;
  onStored?(pending: PendingSegment): void;
  /** The cluster has rejected a segment for lack of space. */
  onFull?(): void;
  /** Requests that wait for uploads must fail. */
  onRefused?(failure: Failure): void;
}

/** On a full cluster, a volume may use this many buffers beyond the pool for moved data. */
export const spareSegmentsMax = 9;
/** On a full cluster, a volume may use this many segments without data for trims. */
const trimSegmentsMax = 64;
/** While more buffers than this are in use, idle segments are sealed without delay. */
const tricklingBuffersMax = 32;
/** `windDown` ends at this many unstored segments. */
const woundDownSegments = 3;
/** During `windDown`, writers may begin this many segments for each segment that is stored. */
const windDownShare = 0.25;

export class SegmentQueue implements BufferOwner {
  readonly group: WriteGroup;
  readonly pace: StreamPace;
  private readonly all: PendingSegment[] = [];
  private open: PendingSegment | undefined;
  /** Sealed segments that the uploader has not taken yet. */
  private readonly sealed: PendingSegment[] = [];
  private stored: StoredMark;
  private readonly options: SegmentQueueOptions;
  private readonly listeners: SegmentListener[] = [];
  private readonly ending = new AbortController();
  private readonly volume: Buffer;
  private nextNumber: number;
  private previous: SegmentExtent;
  private idleTimer: Timer | undefined;
  private lastWriteMs = 0;
  private openedMs = 0;
  private timerSealMs = Number.NEGATIVE_INFINITY;
  private isTimed: boolean;
  /** Writes since the volume was opened. */
  writes = 0;
  /** Segments up to this number may use the reserve of full devices. */
  private lentThrough = 0;
  private patientUntilMs = 0;
  private windDownLimit = Number.POSITIVE_INFINITY;
  /** Why the queue has ended, if it has. */
  failure: Failure | undefined;

  constructor(options: SegmentQueueOptions) {
    const { context, state, volumeId, first } = options;
    this.options = options;
    this.isTimed = options.timed;
    this.volume = volumeIdBytes(volumeId);
    this.group = new WriteGroup(state, context.clock);
    this.stored = new StoredMark(first - 1);
    this.pace = new StreamPace(context, state, first);
    this.nextNumber = first;
    this.previous = options.previous;
    context.buffers.join(this);
  }

  listen(listener: SegmentListener): void {
    this.listeners.push(listener);
  }

  /** Enqueues the recovered segments that a full cluster rejected. */
  restore(segments: readonly RecoveredSegment[]): void {
    assert(this.all.length === 0, 'recovered segments precede all new ones');
    this.stored = new StoredMark(this.nextNumber - segments.length - 1);
    for (const recovered of segments) {
      const { segment, previous, memory } = recovered;
      const options = { previous, record: undefined, isPooled: false, recovered };
      const pending = new PendingSegment(segment, memory, options);
      pending.isRefused = true;
      this.all.push(pending);
      this.sealed.push(pending);
    }
    this.notifyReady();
  }

  /** Lets the segments up to `number` use the reserve of full devices. */
  lend(number: number): void {
    this.lentThrough = Math.max(this.lentThrough, number);
  }

  /** A segment without data holds trims only, so it may always use the reserve. */
  mayUseReserve({ segment, usedBytes }: PendingSegment): boolean {
    return usedBytes === 0 || segment.number <= this.lentThrough;
  }

  /** Whether a segment is waiting because the cluster is full. */
  get isRefused(): boolean {
    return this.all.some(({ isRefused }) => isRefused);
  }

  /** Defers `store-full` errors for a while, because space may be freed soon. */
  expectSpace(): void {
    this.patientUntilMs = this.options.context.clock.monotonicMs() + fullGraceMs;
  }

  /** Records that the cluster rejected the segment for lack of space. */
  noteFull(pending: PendingSegment): void {
    const { storeSpace, clock } = this.options.context;
    pending.isRefused = true;
    for (const listener of this.listeners) listener.onFull?.();
    if (storeSpace.isFull && clock.monotonicMs() >= this.patientUntilMs)
      this.refuseWaiters(storeFull(), pending.segment.number);
  }

  /** Drops the unstored segments before `next`, which a checkpoint has replaced. */
  drop(next: number): void {
    for (const pending of this.all.filter(({ segment }) => segment.number < next)) {
      // Invariant: a checkpoint never points to data that will not be stored.
      assert(pending.segment.liveSectors === 0, 'only a dead segment is dropped');
      pending.isDropped = true;
      if (this.sealed[0] === pending) this.sealed.shift();
      this.noteStored(pending);
    }
    this.notifyReady();
  }

  /** Oldest first. The open segment, if any, is the last. */
  get unstored(): readonly PendingSegment[] {
    return this.all;
  }

  /** The number of sealed segments that are not stored. */
  get behind(): number {
    return this.all.length - (this.open === undefined ? 0 : 1);
  }

  /** The number of the newest segment, open or sealed. */
  get newest(): number {
    return this.nextNumber - 1;
  }

  /** Whether a write is being received into the open segment. */
  get isReserved(): boolean {
    return this.open?.onRevoked !== undefined;
  }

  get timed(): boolean {
    return this.isTimed;
  }

  set timed(timed: boolean) {
    if (timed && !this.isTimed) this.seal();
    this.isTimed = timed;
  }

  /** The label of the segment after the newest, for staging an overwrite. */
  get following(): SharedLabel {
    const { volume, nextNumber: number, open } = this;
    return { volume, number, epoch: this.options.epoch, previous: open?.extent ?? this.previous };
  }

  /**
   * The open segment, or a new segment, with space for `bytes`. Undefined if no buffer is
   * available. `freesSpace` marks a trim or moved data, which may use memory beyond the pool.
   * `start` is the first sector of the write.
   */
  withSpace(bytes: number, freesSpace = false, start?: number): PendingSegment | undefined {
    const { context } = this.options;
    this.open?.revoke();
    if (this.open?.fits(bytes) === true) return this.open;
    if (start !== undefined) this.pace.noteOverflow(start, this.newest);
    this.sealOpen();
    const isCrowded =
      this.all.length >= Math.min(context.settings.volumeSegmentsMax, this.windDownLimit);
    const pooled = isCrowded ? undefined : this.pace.take(this, freesSpace ? 0 : this.all.length);
    const buffer = pooled ?? (freesSpace ? this.spare(bytes) : undefined);
    if (buffer === undefined) {
      this.freeze();
      return undefined;
    }
    const open = this.begin(buffer, pooled !== undefined);
    if (!open.fits(bytes)) {
      const message = 'A volume write is larger than a segment. Report this as a bug';
      throw new Failure('bug', 'write-too-large', message, { facts: { bytes } });
    }
    return open;
  }

  private spare(bytes: number): Buffer | undefined {
    const { storeSpace, sharedSegments, settings } = this.options.context;
    if (!storeSpace.isRefusing && !this.isRefused) return undefined;
    const [length, most] =
      bytes === 0 ? [0, trimSegmentsMax] : [settings.segmentBytes, spareSegmentsMax];
    const taken = this.all.filter(
      ({ isPooled, isRecovered, capacityBytes }) =>
        !isPooled && !isRecovered && capacityBytes === length,
    );
    return taken.length < most ? sharedSegments.makeSpare(length) : undefined;
  }

  private begin(buffer: Buffer, isPooled: boolean): PendingSegment {
    assert(this.open === undefined, 'a volume has one open segment');
    const { volumeId, epoch, slice, state, context, cipher } = this.options;
    const { previous, volume } = this;
    const number = this.nextNumber++;
    const blobId = segmentBlobId({ volume: volumeId, number, epoch, slice });
    const segment = state.segments.add({ number, epoch, blobId, cipher });
    const record = context.sharedSegments.recordOf(buffer);
    record?.begin({ volume, number, epoch, previous });
    segment.buffer = buffer;
    segment.hasMovedData = false;
    if (!this.isTimed) this.group.admit(segment);
    const open = new PendingSegment(segment, buffer, { previous, record, isPooled });
    this.open = open;
    this.all.push(open);
    this.openedMs = context.clock.monotonicMs();
    const { idleSealMs, writeBackMs } = context.settings;
    this.idleTimer ??= this.watch(Math.min(idleSealMs, writeBackMs));
    return open;
  }

  noteWrite(): void {
    this.lastWriteMs = this.options.context.clock.monotonicMs();
    this.writes++;
  }

  /** Seals the open segment and ends the write group. */
  seal(): void {
    this.sealOpen();
    this.freeze();
  }

  /** Seals the open segment for a FLUSH, if its new data is better uploaded than journaled. */
  sealIfLong(): void {
    const { open } = this;
    if (open === undefined) return;
    const { state, context } = this.options;
    const mayBeShort = !open.isMostlyUnlogged && open.segment.hasMovedData !== true;
    open.isShort = mayBeShort && isWorthSealing(open, state.segments, context);
    if (open.skipsJournal) this.sealOpen();
  }

  /** Ends in-place overwrites of all data so far, so that it may be logged and uploaded. */
  freeze(): void {
    this.group.freeze(this.all);
    this.notifyReady();
  }

  /** Another volume needs memory. */
  yieldBuffer(): void {
    this.seal();
  }

  private sealOpen(): void {
    const { open } = this;
    if (open === undefined) return;
    open.revoke();
    this.open = undefined;
    const { state, context } = this.options;
    open.seal(context.settings.compressReclaimed && open.mayBeCold);
    state.segments.dataSectors += open.usedBytes / sectorBytes;
    this.previous = open.extent;
    this.pace.noteSealed(open);
    this.sealed.push(open);
    this.notifyReady();
    if (this.failure !== undefined) return;
    for (const listener of this.listeners) listener.onBorder?.(open);
  }

  private notifyReady(): void {
    for (const listener of this.listeners) listener.onReady?.();
  }

  /** Seals an idle segment, and bounds the age of the open segment and of the write group. */
  private watch(delayMs: number): Timer {
    const { clock, settings } = this.options.context;
    return clock.after(delayMs, () => {
      this.idleTimer = undefined;
      if (this.open === undefined && this.group.isEmpty) return;
      const idleLeftMs = settings.idleSealMs - (clock.monotonicMs() - this.lastWriteMs);
      const leftMs = Math.min(
        idleLeftMs <= 0 && this.isTrickling() ? settings.idleSealMs : idleLeftMs,
        settings.writeBackMs - this.group.ageMs,
        settings.writeBackMs - (clock.monotonicMs() - this.openedMs),
      );
      if (leftMs > 0) this.idleTimer = this.watch(leftMs);
      else if (this.isRefused) {
        // Sealing would store nothing, and cost the next write another buffer.
        this.freeze();
        this.idleTimer = this.watch(Math.min(settings.idleSealMs, settings.writeBackMs));
      } else {
        this.timerSealMs = clock.monotonicMs();
        this.seal();
      }
    });
  }

  /**
   * Whether small flushed writes keep coming with pauses, as from an idle guest's journal. They
   * share a segment until `writeBackMs`, unless other volumes may need its buffer.
   */
  private isTrickling(): boolean {
    const { settings, buffers } = this.options.context;
    const { open } = this;
    return (
      open !== undefined &&
      !open.isLogBroken &&
      open.loggedEntries === open.entries.count &&
      open.usedBytes < settings.segmentBytes / 8 &&
      this.openedMs - this.timerSealMs < settings.writeBackMs &&
      buffers.inUse <= tricklingBuffersMax
    );
  }

  /** The next segment to upload, unless the window or the write group holds it back. */
  take(): PendingSegment | undefined {
    const [next] = this.sealed;
    if (next === undefined || this.failure !== undefined) return undefined;
    const { segment } = next;
    if (segment.number > this.stored.through + uploadWindow) return undefined;
    if (this.group.has(segment.number)) return undefined;
    segment.isOverwritable = false;
    this.sealed.shift();
    return next;
  }

  /** Records that a quorum has stored the segment, or that it was dropped. */
  noteStored(pending: PendingSegment): void {
    const { segment } = pending;
    // Invariant: recovery looks for segments only a fixed distance beyond the first missing
    // segment.
    assert(segment.number <= this.stored.through + uploadWindow, 'uploads stay in their window');
    segment.durable = true;
    const at = this.all.indexOf(pending);
    if (at >= 0) this.all.splice(at, 1);
    this.windDownLimit = Math.max(woundDownSegments, this.windDownLimit - 1 + windDownShare);
    for (const listener of this.listeners) listener.onStored?.(pending);
    if (pending.uploads === 0) this.keepBuffer(pending);
    this.stored.note(segment.number);
    this.pace.noteStored();
  }

  /** Records that an upload no longer reads the segment's buffer. */
  noteReleased(pending: PendingSegment, how: ChunkRelease): void {
    assert(pending.uploads > 0, 'each upload releases its buffer once');
    if (how === 'unknown') pending.mayBeRead = true;
    if (--pending.uploads > 0) return;
    if (pending.abandoned) this.giveBack(pending);
    else if (pending.segment.durable) this.keepBuffer(pending);
  }

  /** The buffer serves reads until the pool reuses it. */
  private keepBuffer(pending: PendingSegment): void {
    const { segment, mayBeRead, isPooled } = pending;
    // Invariant: a buffer outlives its uploads. A slow replica still reads it after the quorum,
    // and would otherwise store another segment's data.
    assert(pending.uploads === 0, 'no upload reads a buffer that may be reused');
    if (!mayBeRead && isPooled) {
      this.options.context.buffers.keep(segment);
      return;
    }
    // Reads go to the cluster from here on.
    segment.buffer = undefined;
    this.giveBack(pending);
  }

  private giveBack({ buffer, mayBeRead, isPooled }: PendingSegment): void {
    const { buffers, sharedSegments } = this.options.context;
    if (!isPooled) sharedSegments.drop(buffer);
    else if (mayBeRead) buffers.discard(buffer);
    else buffers.giveBack(buffer);
  }

  /** A stream waits for uploads too, and so do writes at the limit of a wind-down. */
  get isAwaited(): boolean {
    return this.stored.isAwaited || this.pace.isStreaming || this.all.length >= this.windDownLimit;
  }

  /** Resolves when all segments up to `number` are stored. */
  durable(number: number): Promise<void> {
    if (this.stored.through >= number) return Promise.resolve();
    if (this.failure !== undefined) return Promise.reject(this.failure);
    const reached = this.stored.reached(number);
    this.notifyReady();
    return reached;
  }

  /** Seals the open segment, and returns the number of the next segment. */
  border(): number {
    this.seal();
    return this.nextNumber;
  }

  /** Resolves when all earlier writes are stored. */
  async drain(): Promise<void> {
    await this.durable(this.border() - 1);
  }

  /** Slows writes down until few segments are unstored, and keeps it so until `endWindDown`. */
  async windDown(signal: AbortSignal): Promise<void> {
    this.windDownLimit = Math.max(woundDownSegments, this.all.length + 1);
    while (this.all.length > woundDownSegments && !signal.aborted) await this.drain();
  }

  endWindDown(): void {
    this.windDownLimit = Number.POSITIVE_INFINITY;
    this.options.context.buffers.wake();
  }

  /** Fails requests that wait for memory, or for segment `from` or a later segment. */
  private refuseWaiters(failure: Failure, from = 0): void {
    this.stored.refuse(failure, from);
    for (const listener of this.listeners) listener.onRefused?.(failure);
    this.options.context.buffers.wake();
  }

  /** Aborted when the queue ends. */
  get signal(): AbortSignal {
    return this.ending.signal;
  }

  /** Returns early if the queue ends. */
  async sleep(delayMs: number): Promise<void> {
    try {
      await this.options.context.clock.sleep(delayMs, this.signal);
    } catch (aborted) {
      if (!isFailure(aborted, 'closed')) throw aborted;
    }
  }

  /** Ends the queue after a takeover. */
  lose(failure: Failure): void {
    if (this.failure !== undefined) return;
    const { context, volumeId } = this.options;
    context.log.error({ err: failure, volumeId }, 'this gateway lost its lease on the volume');
    this.end(failure);
  }

  /** Stops all writes and uploads. Only the first failure is recorded. */
  end(failure: Failure): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.open?.revoke();
    this.idleTimer?.cancel();
    this.pace.close();
    this.options.context.buffers.leave(this);
    this.ending.abort(failure);
    this.refuseWaiters(failure);
  }

  /** Returns unstored buffers. Call `end` first. */
  release(): void {
    for (const pending of this.all) {
      pending.segment.buffer = undefined;
      if (pending.uploads > 0) pending.abandoned = true;
      else this.giveBack(pending);
    }
  }
}
