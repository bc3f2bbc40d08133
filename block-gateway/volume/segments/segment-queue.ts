/**
 * The unstored segments of an open volume. Each passes through the states
 *   open (being filled) → sealed (queued or uploading) → stored (on a quorum) → free (its buffer is reused).
 * The writer, flusher and uploader communicate only through this queue.
 *
 * Invariant: the upload of segment n starts only when all up to n - `uploadWindow` are stored.
 */
import type { Release } from '#cluster';
import { assert, Failure, isFailure, type Timer } from '#common';
import { type EngineContext, uploadWindow } from '../context.ts';
import type { KeptLabel } from '../head/kept-record.ts';
import type { LineCipher } from '../line-cipher.ts';
import { WriteGroup } from '../log/write-group.ts';
import { Pending, type RecoveredSegment } from '../pending.ts';
import type { VolumeState } from '../reading/reader.ts';
import { sectorBytes } from '../units.ts';
import { volumeIdBytes } from '../words.ts';
import { segmentBlobId } from './blob-names.ts';
import type { BufferOwner } from './buffers.ts';
import type { SegmentExtent } from './segment-format.ts';
import { patienceMs, storeFull } from './store-space.ts';
import { StoredMark } from './stored-mark.ts';

export interface SegmentQueueOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly volumeId: string;
  readonly epoch: number;
  readonly cipher: LineCipher | undefined;
  /** The number of the first segment. */
  readonly first: number;
  /** How much the segment before it holds. */
  readonly previous: SegmentExtent;
  /** Whether the log of segments to come goes to the storage nodes instead of this host's disk. */
  readonly replicated: boolean;
  /** Whether every write is kept with its time; then none takes the place of another. */
  readonly timed: boolean;
}

/** A part of the volume that works on segments. */
export interface SegmentListener {
  /** There may be a segment for the store, or somebody waits for one to be there. */
  onReady?(): void;
  /** Nothing is added to this segment any more, and the next one has not begun. */
  onBorder?(number: number): void;
  onStored?(pending: Pending): void;
  /** The store has refused a segment for lack of space. */
  onFull?(): void;
  /** Waiting for the store is no use for now. */
  onRefused?(failure: Failure): void;
}

/** When a full store keeps the pool's memory occupied, a volume gets this many segments beyond it for moved data, */
export const spareSegmentsMax = 9;
/** and this many without data for trims. */
const trimSegmentsMax = 64;

export class SegmentQueue implements BufferOwner {
  /** Segments that are bound together because of writes that took the place of others. */
  readonly group: WriteGroup;
  private readonly all: Pending[] = [];
  private open: Pending | undefined;
  /** Those that the uploader has not taken yet. */
  private readonly sealed: Pending[] = [];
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
  private isTimed: boolean;
  replicated: boolean;
  /** Writes since the volume was opened. */
  writes = 0;
  /** Segments up to this one may use the reserve of full devices. */
  private lentThrough = 0;
  private patientUntilMs = 0;
  /** Why nothing goes on its way any more. */
  failure: Failure | undefined;

  constructor(options: SegmentQueueOptions) {
    const { context, state, volumeId, first } = options;
    this.options = options;
    this.replicated = options.replicated;
    this.isTimed = options.timed;
    this.volume = volumeIdBytes(volumeId);
    this.group = new WriteGroup(state, context.clock);
    this.stored = new StoredMark(first - 1);
    this.nextNumber = first;
    this.previous = options.previous;
    context.buffers.join(this);
  }

  listen(listener: SegmentListener): void {
    this.listeners.push(listener);
  }

  /** Puts recovered segments in front; the queue is still empty. */
  restore(segments: readonly RecoveredSegment[]): void {
    assert(this.all.length === 0, 'recovered segments precede all new ones');
    const { replicated } = this;
    this.stored = new StoredMark(this.nextNumber - segments.length - 1);
    for (const recovered of segments) {
      const { segment, previous, memory } = recovered;
      const options = { previous, replicated, record: undefined, isPooled: false, recovered };
      const pending = new Pending(segment, memory, options);
      pending.isRefused = true;
      this.all.push(pending);
      this.sealed.push(pending);
    }
    this.tellReady();
  }

  /** Lets the segments up to `number` use the reserve of full devices. */
  lend(number: number): void {
    this.lentThrough = Math.max(this.lentThrough, number);
  }

  /** A segment without data holds trims only, so it always may. */
  mayUseReserve({ segment, usedBytes }: Pending): boolean {
    return usedBytes === 0 || segment.number <= this.lentThrough;
  }

  /** Whether a segment waits because the store is full. */
  get isRefused(): boolean {
    return this.all.some(({ isRefused }) => isRefused);
  }

  /** Space may be freed soon, so nobody who waits for the store is refused for a while. */
  expectSpace(): void {
    this.patientUntilMs = this.options.context.clock.monotonicMs() + patienceMs;
  }

  /** The store has refused the segment for lack of space. */
  noteFull(pending: Pending): void {
    const { storeSpace, clock } = this.options.context;
    pending.isRefused = true;
    for (const listener of this.listeners) listener.onFull?.();
    if (storeSpace.isFull && clock.monotonicMs() >= this.patientUntilMs)
      this.refuseWaiters(storeFull(), pending.segment.number);
  }

  /** A checkpoint has replaced the segments before `next` that are not stored. All of them are dead. */
  drop(next: number): void {
    for (const pending of this.all.filter(({ segment }) => segment.number < next)) {
      pending.isDropped = true;
      if (this.sealed[0] === pending) this.sealed.shift();
      this.noteStored(pending);
    }
    this.tellReady();
  }

  /** All that are not stored, oldest first; the open one is the last. */
  get unstored(): readonly Pending[] {
    return this.all;
  }

  /** How many are sealed and not stored. */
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

  /** How the segment after the newest is labelled if this process is killed. */
  get following(): KeptLabel {
    const { volume, nextNumber: number, open } = this;
    return { volume, number, epoch: this.options.epoch, previous: open?.extent ?? this.previous };
  }

  /** The open segment, or a new one, with space for so many bytes; undefined as long as there is no memory for it. `frees`: for a trim or for moved data. */
  withSpace(bytes: number, frees = false): Pending | undefined {
    const { context } = this.options;
    const { fileBytes } = context.logFiles;
    this.open?.revoke();
    if (this.open?.fits(bytes, fileBytes) === true) return this.open;
    this.sealOpen();
    const isCrowded = this.all.length >= context.settings.volumeSegmentsMax;
    const pooled = isCrowded ? undefined : context.buffers.take(this);
    const buffer = pooled ?? (frees ? this.spare(bytes) : undefined);
    if (buffer === undefined) {
      this.freeze();
      return undefined;
    }
    const open = this.begin(buffer, pooled !== undefined);
    if (!open.fits(bytes, fileBytes)) {
      const message = 'A volume write is larger than a segment. Report this as a bug';
      throw new Failure('bug', 'write-too-large', message, { facts: { bytes } });
    }
    return open;
  }

  private spare(bytes: number): Buffer | undefined {
    const { storeSpace, kept, settings } = this.options.context;
    if (!storeSpace.isRefusing && !this.isRefused) return undefined;
    const [length, most] =
      bytes === 0 ? [0, trimSegmentsMax] : [settings.segmentBytes, spareSegmentsMax];
    const taken = this.all.filter(
      ({ isPooled, isRecovered, capacityBytes }) =>
        !isPooled && !isRecovered && capacityBytes === length,
    );
    return taken.length < most ? kept.makeSpare(length) : undefined;
  }

  private begin(buffer: Buffer, isPooled: boolean): Pending {
    assert(this.open === undefined, 'a volume has one open segment');
    const { volumeId, epoch, state, context, cipher } = this.options;
    const { previous, replicated, volume } = this;
    const number = this.nextNumber++;
    const blobId = segmentBlobId(volumeId, number, epoch);
    const segment = state.segments.add({ number, epoch, blobId, cipher });
    const record = context.kept.recordOf(buffer);
    record?.begin({ volume, number, epoch, previous });
    segment.buffer = buffer;
    if (!this.isTimed) this.group.admit(segment);
    const open = new Pending(segment, buffer, { previous, replicated, record, isPooled });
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

  /** Sends off what there is as it is. */
  seal(): void {
    this.sealOpen();
    this.freeze();
  }

  /** What was written until now stays as it is in memory, and may go where it is to be safe. */
  freeze(): void {
    this.group.freeze(this.all);
    this.tellReady();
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
    open.seal(context.settings.compressReclaimed);
    state.segments.dataSectors += open.usedBytes / sectorBytes;
    this.previous = open.extent;
    this.sealed.push(open);
    this.tellReady();
    if (this.failure !== undefined) return;
    for (const listener of this.listeners) listener.onBorder?.(open.segment.number);
  }

  private tellReady(): void {
    for (const listener of this.listeners) listener.onReady?.();
  }

  /** Seals an idle segment, and bounds the age of the open segment and of the write group. */
  private watch(delayMs: number): Timer {
    const { clock, settings } = this.options.context;
    return clock.after(delayMs, () => {
      this.idleTimer = undefined;
      if (this.open === undefined && this.group.isEmpty) return;
      const leftMs = Math.min(
        settings.idleSealMs - (clock.monotonicMs() - this.lastWriteMs),
        settings.writeBackMs - this.group.ageMs,
        settings.writeBackMs - (clock.monotonicMs() - this.openedMs),
      );
      if (leftMs > 0) this.idleTimer = this.watch(leftMs);
      else this.seal();
    });
  }

  /** The next segment for the store, if it may go there now. Nothing is written to it any more. */
  take(): Pending | undefined {
    const [next] = this.sealed;
    if (next === undefined || this.failure !== undefined) return undefined;
    const { segment } = next;
    if (segment.number > this.stored.through + uploadWindow) return undefined;
    if (this.group.has(segment.number)) return undefined;
    segment.absorbs = false;
    this.sealed.shift();
    return next;
  }

  /** A majority of storage nodes has the segment. */
  noteStored(pending: Pending): void {
    const { segment } = pending;
    segment.durable = true;
    const at = this.all.indexOf(pending);
    if (at >= 0) this.all.splice(at, 1);
    for (const listener of this.listeners) listener.onStored?.(pending);
    if (pending.uploads === 0) this.keepBuffer(pending);
    this.stored.note(segment.number);
  }

  /**
   * An upload has released the segment's buffer.
   * Invariant: the buffer is reused only after this. A slow replica still reads it after the quorum, and would otherwise store another segment's data.
   */
  noteReleased(pending: Pending, how: Release): void {
    assert(pending.uploads > 0, 'each upload releases its buffer once');
    if (how === 'unknown') pending.mayBeRead = true;
    if (--pending.uploads > 0) return;
    if (pending.abandoned) this.giveBack(pending);
    else if (pending.segment.durable) this.keepBuffer(pending);
  }

  /** It serves reads until somebody needs it. */
  private keepBuffer(pending: Pending): void {
    const { segment, mayBeRead, isPooled } = pending;
    if (!mayBeRead && isPooled) {
      this.options.context.buffers.keep(segment);
      return;
    }
    // Reads go to the store from now on; the pool makes another buffer in its place.
    segment.buffer = undefined;
    this.giveBack(pending);
  }

  private giveBack({ buffer, mayBeRead, isPooled }: Pending): void {
    const { buffers, kept } = this.options.context;
    if (!isPooled) kept.drop(buffer);
    else if (mayBeRead) buffers.forgo(buffer);
    else buffers.giveBack(buffer);
  }

  /** Whether somebody waits for segments to be stored. */
  get isAwaited(): boolean {
    return this.stored.isAwaited;
  }

  /** Resolves when all segments up to `number` are stored. */
  durable(number: number): Promise<void> {
    if (this.stored.through >= number) return Promise.resolve();
    if (this.failure !== undefined) return Promise.reject(this.failure);
    const reached = this.stored.reached(number);
    this.tellReady();
    return reached;
  }

  /** Seals what is open; returns the number of the first segment that comes after. */
  border(): number {
    this.seal();
    return this.nextNumber;
  }

  /** Resolves when everything that was written until now is stored. */
  async drain(): Promise<void> {
    await this.durable(this.border() - 1);
  }

  /** Fails requests that wait for memory, or for segment `from` or a later one. */
  private refuseWaiters(failure: Failure, from = 0): void {
    this.stored.refuse(failure, from);
    for (const listener of this.listeners) listener.onRefused?.(failure);
    this.options.context.buffers.wake();
  }

  /** Aborted when nothing goes on its way any more. */
  get signal(): AbortSignal {
    return this.ending.signal;
  }

  /** Ends early when the queue does. */
  async sleep(delayMs: number): Promise<void> {
    try {
      await this.options.context.clock.sleep(delayMs, this.signal);
    } catch (aborted) {
      if (!isFailure(aborted, 'closed')) throw aborted;
    }
  }

  /** Somebody else has the volume now. */
  lose(failure: Failure): void {
    if (this.failure !== undefined) return;
    const { context, volumeId } = this.options;
    context.log.error({ err: failure, volumeId }, 'this gateway lost its lease on the volume');
    this.end(failure);
  }

  /** Nothing goes on its way any more. The first reason stays. */
  end(failure: Failure): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.open?.revoke();
    this.idleTimer?.cancel();
    this.options.context.buffers.leave(this);
    this.ending.abort(failure);
    this.refuseWaiters(failure);
  }

  /** Gives back the memory and the log files of what is not stored. Ended it is before. */
  release(): void {
    const { context, epoch } = this.options;
    const volume = this.volume.toString('hex');
    for (const pending of this.all) {
      const { segment, logFile } = pending;
      segment.buffer = undefined;
      if (pending.uploads > 0) pending.abandoned = true;
      else this.giveBack(pending);
      if (logFile !== undefined)
        context.logFiles.claim(logFile, { volume, number: segment.number, epoch });
    }
  }
}
