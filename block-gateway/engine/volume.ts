/**
 * An open volume. A write is acknowledged once it is in memory, and FLUSH or FUA makes it survive a
 * power loss. After a crash, the volume holds a prefix of its writes.
 */
import { Failure, isFailure } from '#common';
import type { Reservation } from '../nbd/exports.ts';
import { Cleaner } from './cleaning/cleaner.ts';
import { Mover } from './cleaning/mover.ts';
import { Closer } from './closer.ts';
import type { Cancellation, EngineContext } from './context.ts';
import { withinDeadline } from './deadline.ts';
import { Flusher } from './flusher.ts';
import type { VolumeHead, VolumeSpace } from './head/head.ts';
import { findHead } from './head/head-row.ts';
import { HeadWriter } from './head/head-writer.ts';
import { Lease } from './head/lease.ts';
import { LiveSettings } from './head/live-settings.ts';
import { Backlog } from './log/backlog.ts';
import type { OpenGuard, OpenOptions } from './log/open-options.ts';
import { openVolume, type RecoveredVolume } from './log/recovery.ts';
import { Checkpointer } from './map/checkpointer.ts';
import { type DifferenceRange, type DifferenceRun, differenceOf } from './map/difference.ts';
import type { Pin } from './points/pin-rows.ts';
import { Pinning, type PinRequest } from './points/pinning.ts';
import { Releaser } from './points/releaser.ts';
import type { QosLimits } from './qos.ts';
import { BootSet } from './reading/boot-set.ts';
import { ReadAhead } from './reading/read-ahead.ts';
import type { ReadOnlyVolume } from './reading/read-only-volume.ts';
import { Reader, type VolumeState } from './reading/reader.ts';
import { type AllocationRun, allocationOf } from './segments/allocation.ts';
import { SegmentQueue } from './segments/segment-queue.ts';
import { SpaceFreer } from './segments/space-freer.ts';
import { storeFull } from './segments/store-space.ts';
import { Uploader } from './segments/uploader.ts';
import { checkRange, pieceBytesOf, sectorBytes } from './units.ts';
import { spaceOf, statsOf, type VolumeStats } from './volume-stats.ts';
import { WriteThrottle } from './write-throttle.ts';
import { Writer } from './writer.ts';

export class Volume {
  readonly id: string;
  /** The pins that were ending, or drafts, when the volume was opened. */
  readonly leftPins: readonly Pin[];
  readonly epoch: number;
  private readonly headWriter: HeadWriter;
  private readonly liveSettings: LiveSettings;
  private readonly pinning: Pinning;
  private readonly context: EngineContext;
  private readonly state: VolumeState;
  readonly lease: Lease;
  private readonly reader: Reader;
  private readonly readAhead: ReadAhead;
  private readonly bootSet: BootSet;
  private readonly queue: SegmentQueue;
  private readonly writer: Writer;
  private readonly uploader: Uploader;
  private readonly flusher: Flusher;
  private readonly checkpointer: Checkpointer;
  private readonly movers: readonly Mover[];
  private readonly cleaner: Cleaner;
  private readonly freer: SpaceFreer;
  private readonly releaser: Releaser;
  private readonly backlog: Backlog;
  private readonly closer: Closer;
  private readonly pieceBytes: number;
  private readonly pace: WriteThrottle;

  static async open(
    context: EngineContext,
    volumeId: string,
    mayOpen?: OpenGuard,
    how: OpenOptions = {},
  ): Promise<Volume> {
    const sinceMs = context.clock.monotonicMs();
    const opened = await openVolume(context, volumeId, mayOpen, how);
    return new Volume(context, opened, { sinceMs, isContinued: how.continuation !== undefined });
  }

  private constructor(
    context: EngineContext,
    opened: RecoveredVolume,
    { sinceMs, isContinued }: { sinceMs: number; isContinued: boolean },
  ) {
    const { head, epoch, state, next, pins, ciphers, unfinished } = opened;
    this.id = head.id;
    this.leftPins = pins.where(({ state, isDraft }) => state === 'ending' || isDraft === true);
    this.headWriter = new HeadWriter(context.tables, pins, head);
    this.epoch = epoch;
    this.context = context;
    this.state = state;
    this.pieceBytes = pieceBytesOf(context.settings);
    this.pace = new WriteThrottle(context.buffers, context.clock);
    this.reader = new Reader(context, state);
    this.readAhead = new ReadAhead({
      context,
      reader: this.reader,
      sizeBytes: () => this.sizeBytes,
      onScan: (offset, length) => this.cleaner.noteScan(offset, length),
    });
    this.bootSet = new BootSet({
      tables: context.tables,
      clock: context.clock,
      log: context.log,
      owner: head.parent?.volume ?? head.id,
      sizeBytes: head.sizeBytes,
      bytesMax: context.settings.bootSetBytes,
      learnMs: isContinued ? 0 : context.settings.bootLearnMs,
      exclusive: (work) => context.boots.within(work),
      read: (offset, length, target) => this.reader.read(offset, length, target, 0, 'all'),
    });
    context.sharedSegments.opened(this.id, epoch);
    const cipher = ciphers.of(this.id);
    const { headWriter } = this;
    const shared = { context, state, volumeId: this.id, epoch, cipher, pins, headWriter };
    const queue = new SegmentQueue({
      ...shared,
      slice: opened.slice,
      first: next,
      previous: opened.previous,
      timed: (head.retentionS ?? 0) > 0,
    });
    this.queue = queue;
    this.lease = new Lease({
      tables: context.tables,
      clock: context.clock,
      holder: head,
      sinceMs,
      leaseMs: context.settings.leaseMs,
      retryMs: context.settings.retryMsMax,
      lost: (failure) => queue.lose(failure),
    });
    this.uploader = new Uploader({ ...shared, queue });
    this.writer = new Writer({ ...shared, queue });
    this.flusher = new Flusher({ ...shared, queue });
    this.checkpointer = new Checkpointer({
      ...shared,
      queue,
      withNewRun: unfinished?.withNewRun ?? ((same) => same),
    });
    const { checkpointer } = this;
    this.pinning = new Pinning({ ...shared, ciphers, checkpointer, queue, lease: this.lease });
    const { writer, reader, pace } = this;
    const moving = { ...shared, queue, checkpointer, writer, reader };
    const [mover, spareMover] = [new Mover(moving), new Mover(moving)];
    this.movers = [mover, spareMover];
    this.freer = new SpaceFreer({ ...moving, mover: spareMover });
    this.cleaner = new Cleaner({ ...moving, mover, pace, freer: this.freer });
    this.backlog = new Backlog({ ...shared, queue, unfinished });
    const live = { clock: context.clock, headWriter, queue, backlog: this.backlog };
    this.liveSettings = new LiveSettings({ ...live, check: () => this.check(0, 0) });
    const { uploader, flusher, pinning, freer, backlog, bootSet, cleaner } = this;
    const parts = { queue, uploader, flusher, checkpointer, pinning, cleaner, freer, backlog };
    this.releaser = new Releaser({ ...shared, ...parts });
    const jobs = [bootSet, cleaner, this.releaser];
    const space = () => ({ ...this.space(), cleaningBytes: this.cleaner.budgetBytes });
    this.closer = new Closer({ ...shared, ...parts, jobs, bootSet, space });
    this.freer.wake(this.backlog.isPending ? 0 : undefined);
  }

  get sizeBytes(): number {
    return this.headWriter.now.sizeBytes;
  }

  /** The head row as this gateway last wrote it. */
  get head(): VolumeHead {
    return this.headWriter.now;
  }

  /** False if the read would have to wait. The content of `target` is then undefined. */
  readNow(offset: number, length: number, target: Buffer, at: number): boolean {
    this.check(offset, length);
    this.context.buffers.expectsReads = true;
    this.readAhead.noteRead(offset, length);
    this.bootSet.noteRead(offset, length);
    return this.reader.readNow(offset, length, target, at);
  }

  async read(offset: number, length: number, target: Buffer, at: number): Promise<void> {
    this.check(offset, length);
    await this.readAhead.track(length, (caching) =>
      this.reader.read(offset, length, target, at, caching),
    );
  }

  /** False, without writing anything, if the write must wait or is longer than one piece. */
  writeNow(offset: number, source: Buffer, from: number, length: number): boolean {
    if (!this.admits(offset, length) || length > this.pieceBytes) return false;
    if (length === 0) return true;
    return this.pace.take(length) && this.writer.writeNow(offset, source, from, length);
  }

  reserve(offset: number, length: number, onRevoked: () => void): Reservation | undefined {
    const mayCommit = () => this.admits(offset, length);
    // A longer write would leave too much of the previous segment empty.
    const bytesMax = Math.max(this.pieceBytes, this.context.settings.segmentBytes / 4);
    if (length > bytesMax || !mayCommit() || !this.pace.take(length)) return undefined;
    return this.writer.reserve({ offset, length, onRevoked, mayCommit });
  }

  private admits(offset: number, length: number): boolean {
    this.check(offset, length);
    return !this.backlog.isPending && this.lease.holds();
  }

  /** `source` must not change until this resolves. Nothing is written after `signal` aborts. */
  async write(
    offset: number,
    source: Buffer,
    from: number,
    length: number,
    signal?: Cancellation,
  ): Promise<void> {
    this.check(offset, length);
    if (this.backlog.isPending) await this.backlog.stored();
    for (let done = 0; done < length; done += this.pieceBytes) {
      const piece = Math.min(this.pieceBytes, length - done);
      await this.pace.admit(piece);
      await this.whenBufferFree(
        () => this.writer.writeNow(offset + done, source, from + done, piece),
        signal,
      );
    }
  }

  /** Writes part of one sector, without losing concurrent writes to it. */
  async patch(
    offset: number,
    source: Buffer,
    from: number,
    length: number,
    signal?: Cancellation,
  ): Promise<void> {
    const start = offset - (offset % sectorBytes);
    this.check(start, sectorBytes);
    const sector = Buffer.alloc(sectorBytes);
    if (this.backlog.isPending) await this.backlog.stored();
    await this.pace.admit(sectorBytes);
    for (let isDone = false; !isDone;) {
      await this.reader.read(start, sectorBytes, sector, 0, 'all');
      await this.whenBufferFree(() => {
        // No await from here to the append. If the sector was evicted already, read it again.
        if (!this.reader.readNow(start, sectorBytes, sector, 0)) return true;
        source.copy(sector, offset - start, from, from + length);
        isDone = this.writer.writeNow(start, sector, 0, sectorBytes);
        return isDone;
      }, signal);
    }
  }

  /** Unmaps the range. False if that would have to wait. */
  zeroNow(offset: number, length: number): boolean {
    const isAdmitted = this.admits(offset, length);
    return length === 0 || (isAdmitted && this.cut(offset, length));
  }

  async zero(offset: number, length: number, signal?: Cancellation): Promise<void> {
    this.check(offset, length);
    await this.whenBufferFree(() => length === 0 || this.cut(offset, length), signal);
    // The trim is applied first, because it may free the space for the recovered segments.
    if (this.backlog.isPending) await this.unblock();
  }

  private cut(offset: number, length: number): boolean {
    const { writes } = this.queue;
    const isTaken = this.writer.zeroNow(offset, length);
    if (this.queue.writes > writes) {
      this.queue.expectSpace();
      this.freer.wake();
    }
    return isTaken;
  }

  private async unblock(): Promise<void> {
    this.freer.unblock();
    await this.backlog.stored();
    await this.confirm();
  }

  /** Whether an idle volume must stay open because the cluster is full. */
  isWaitingForSpace(): Promise<boolean> {
    return this.freer.isNeeded();
  }

  /** Whether an idle volume should stay open until its cleaner has finished. */
  async isCleaning(): Promise<boolean> {
    try {
      if (!this.cleaner.hasWork && !(await this.releaser.hasWorkBeforeClosing())) return false;
      const head = await findHead(this.context.tables, this.id);
      return head?.epoch === this.epoch && head.awaitedEpoch !== this.epoch;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // Closing handles an unreachable cluster itself.
      return false;
    }
  }

  /** Retries `take` as buffers become free. Each attempt checks the lease and `signal` first. */
  private async whenBufferFree(
    take: () => boolean,
    signal: Cancellation | undefined,
  ): Promise<void> {
    for (;;) {
      await this.confirm();
      signal?.throwIfAborted();
      if (take()) return;
      // The wait would be unbounded.
      if (this.context.storeSpace.isFull) throw storeFull();
      await this.waitForBuffer();
    }
  }

  /** Resolves when all previously acknowledged writes are on stable storage. */
  async flush(): Promise<void> {
    this.check(0, 0);
    if (!this.lease.holds()) await this.confirm();
    if (this.backlog.isPending && !this.backlog.isFlushed) await this.unblock();
    if (!this.backlog.isPending) await this.flusher.flush();
    // The lease may have expired while the log was written.
    if (this.lease.holds()) this.check(0, 0);
    else await this.confirm();
  }

  /** Waits until the lease is valid. */
  private async confirm(): Promise<void> {
    if (!this.lease.holds()) await this.lease.confirm();
    this.check(0, 0);
  }

  prefetch(offset: number, length: number): void {
    this.check(offset, length);
    this.reader.ahead(offset, length);
  }

  isHole(offset: number, length: number): boolean {
    this.check(offset, length);
    return this.state.map.isHole(offset / sectorBytes, length / sectorBytes);
  }

  allocation(offset: number, length: number, runsMax: number): AllocationRun[] {
    this.check(offset, length);
    return allocationOf(this.state.map, { offset, length, runsMax });
  }

  /** Pins the current state, or a point in time within the retention period. */
  pin(request: PinRequest): Promise<Pin> {
    this.check(0, 0);
    if (!this.backlog.isPending) return this.pinning.pin(request);
    return this.backlog.stored().then(() => this.pin(request));
  }

  releasePin(pin: Pin): Promise<void> {
    this.check(0, 0);
    return this.pinning.release(pin).then(() => {
      this.cleaner.noteReleased(pin.border);
      for (const part of [this.freer, this.cleaner, this.releaser]) part.wake();
    });
  }

  dropDrafts(): Promise<void> {
    this.check(0, 0);
    return this.pinning.dropDrafts();
  }

  /** Updates the head row. Size, QoS and retention take effect immediately. */
  async change(change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    const { retentionS } = this.head;
    const head = await this.liveSettings.change(change);
    if (head.retentionS !== retentionS)
      for (const part of [this.freer, this.cleaner, this.releaser]) part.wake();
    return head;
  }

  /** Aborted when the volume is closed or lost, before any request fails for that reason. */
  get ended(): AbortSignal {
    return this.queue.signal;
  }

  get limits(): QosLimits {
    return this.liveSettings.limits;
  }

  /** The ranges that may differ from `point`. */
  changedSince(point: ReadOnlyVolume, range: DifferenceRange): DifferenceRun[] {
    this.check(range.offset, range.length);
    return differenceOf(this.state, point.state, range);
  }

  stats(): VolumeStats {
    const { state, writer, uploader, movers, flusher, checkpointer } = this;
    return statsOf({ state, writer, uploader, movers, flusher, checkpointer });
  }

  space(): VolumeSpace {
    return spaceOf(this.state, { head: this.head, pins: this.headWriter.pins });
  }

  /** Set once the volume is closed or lost. */
  get failed(): Failure | undefined {
    return this.queue.failure;
  }

  /**
   * Uploads all segments, checkpoints the map and clears the holder. If neither the cluster nor the
   * journal accepts the data, the call fails and the volume stays open.
   */
  close(): Promise<void> {
    return this.closer.close();
  }

  /** Closes the volume without storing its pending writes. */
  discard(): Promise<void> {
    return this.closer.discard();
  }

  /** Uploads most segments while writes continue slowly, so that `handOver` takes little time. */
  windDown(): Promise<void> {
    this.check(0, 0);
    return withinDeadline(this.context, this.id, (timedOut) => this.queue.windDown(timedOut));
  }

  endWindDown(): void {
    this.queue.endWindDown();
  }

  /**
   * Like `close`, for a move to another thread: the head row keeps naming this gateway. It fails,
   * and the volume stays open, unless the cluster has stored everything.
   */
  handOver(): Promise<void> {
    this.check(0, 0);
    return this.closer.handOver();
  }

  /** Resolves when all acknowledged writes are on a quorum of storage nodes. */
  async settle(): Promise<void> {
    this.check(0, 0);
    await this.queue.drain();
    await this.backlog.stored();
  }

  private async waitForBuffer(): Promise<void> {
    await this.context.buffers.available();
    this.check(0, 0);
  }

  private check(offset: number, length: number): void {
    const { failure } = this.queue;
    if (failure !== undefined) throw failure;
    if (this.closer.closing !== undefined) {
      const message = 'The volume is being closed. Retry the request';
      throw new Failure('closed', 'volume-closed', message, { facts: { volumeId: this.id } });
    }
    checkRange(offset, length, this.sizeBytes);
  }
}
