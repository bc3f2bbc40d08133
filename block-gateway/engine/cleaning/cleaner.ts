/**
 * The background job that keeps an open volume small and in order. Each step moves one batch into a
 * segment of its own, asks for a checkpoint when enough is dead, and sets the write throttle. It is
 * woken by events, and has no timer while there is nothing to do.
 */
import { type RunningJob, type StepOutcome, startJob, type Timer, unlessLate } from '#common';
import type { HeadWriter } from '../head/head-writer.ts';
import { type Checkpointer, checkpointFactor } from '../map/checkpointer.ts';
import type { PendingSegment } from '../pending-segment.ts';
import type { PinSet } from '../points/pin-set.ts';
import type { SegmentListener } from '../segments/segment-queue.ts';
import type { Segment } from '../segments/segments.ts';
import type { SpaceFreer } from '../segments/space-freer.ts';
import { sectorBytes } from '../units.ts';
import type { WriteThrottle } from '../write-throttle.ts';
import { scatteredBytesOf } from './budget.ts';
import { type Census, isShared, takeCensus } from './census.ts';
import { GuestActivity } from './guest-activity.ts';
import type { MoveHooks, Mover, MoverOptions } from './mover.ts';
import { CleaningPolicy, type Task } from './policy.ts';
import { batchesOf, type Piece } from './survey.ts';

export interface CleanerOptions extends MoverOptions {
  readonly pins: PinSet;
  readonly headWriter: HeadWriter;
  readonly checkpointer: Checkpointer;
  readonly mover: Mover;
  readonly freer: SpaceFreer;
  readonly pace: WriteThrottle;
}

/** At this pressure the cleaner has stopped pausing, and the guest begins to be slowed. */
const throttlePressure = 1 / 4;
/** The cleaner's unstored segments for each unstored segment of the guest. */
const queueShare = 1.5;
/** A census is reused for one millisecond per this number of segments. */
const segmentsPerMs = 200;
const restMsMax = 60_000;
/** An idle volume is closed when its cleaner has waited this long for an upload. */
const stuckMs = 2 * restMsMax;

export class Cleaner implements SegmentListener {
  private readonly options: CleanerOptions;
  private readonly guest: GuestActivity;
  private readonly policy: CleaningPolicy;
  private census: { readonly of: Census; readonly untilMs: number } | undefined;
  private isDue = true;
  private isPending = true;
  private resume: (() => void) | undefined;
  private onStop: (() => void) | undefined;
  private timer: Timer | undefined;
  private steppedMs: number;
  private restMs = 0;
  /**
   * The short segments stored since the last step. They wake the cleaner when they add up to a full
   * segment.
   */
  private shortBytes = 0;
  /** The sector after the guest's last stored write. */
  private writtenUntil: number | undefined;
  private isCheckpointing = false;
  private checkpointedMs: number;
  private checkpointRetryMs = 0;

  constructor(options: CleanerOptions) {
    this.options = options;
    this.guest = new GuestActivity(options.context, options.writer);
    this.policy = new CleaningPolicy({ ...options, guest: this.guest });
    this.steppedMs = options.context.clock.monotonicMs();
    this.checkpointedMs = this.steppedMs;
    options.queue.listen(this);
  }

  start(): RunningJob {
    const { context, volumeId, pace } = this.options;
    const { clock, log, observers } = context;
    const work = { name: 'volume-reclaim', step: (signal: AbortSignal) => this.step(signal) };
    const subject = `volume ${volumeId}`;
    this.isDue = true;
    const job = startJob(work, { clock, log, observers, restRatio: 0, idleMs: 0, subject });
    return {
      stop: async () => {
        const stopped = job.stop();
        this.resume?.();
        this.onStop?.();
        await stopped;
        this.timer?.cancel();
        pace.backlog = 0;
      },
    };
  }

  /** Whether the cleaner has work and is making progress. */
  get hasWork(): boolean {
    const { context, queue } = this.options;
    const isMoving = context.clock.monotonicMs() - this.steppedMs < stuckMs;
    return queue.failure === undefined && isMoving && (this.isPending || this.isCheckpointing);
  }

  wake(): void {
    this.isDue = true;
    this.resume?.();
  }

  get budgetBytes(): number | undefined {
    return this.policy.budgetBytes;
  }

  onStored(pending: PendingSegment): void {
    if (pending.segment.hasMovedData !== true) {
      this.policy.noteWritten(pending.usedBytes, scatteredBytesOf(pending, this.writtenUntil));
      this.writtenUntil = pending.nextSector;
    }
    if (pending.isShort) {
      if (this.shortBytes === 0) this.wakeLater();
      this.shortBytes += pending.usedBytes;
      if (this.shortBytes < this.options.context.settings.segmentBytes) return;
    }
    // A step may be in a long read or pause, and the guest must not outrun it meanwhile.
    if (this.isPending) this.throttle(this.count());
    this.wake();
  }

  /** Call after the release of a pin that ended at this boundary. */
  noteReleased(border: number): void {
    this.policy.turnover.noteReleased(border);
    this.census = undefined;
  }

  /** Whether the oldest pins have lately been released one after another. */
  get arePinsRolling(): boolean {
    return Number.isFinite(this.policy.turnover.life);
  }

  copyBorrowed(): void {
    this.policy.copyBorrowed();
    this.wake();
  }

  get isCopyingBorrowed(): boolean {
    return this.policy.isCopyingBorrowed && (this.isDue || this.hasWork);
  }

  noteScan(offset: number, length: number): void {
    this.guest.noteScan(offset, length);
    if (this.guest.scanned.size > 0 && !this.isPending) this.wake();
  }

  private async step(signal: AbortSignal): Promise<StepOutcome> {
    const { clock, settings } = this.options.context;
    if (this.restMs > 0) await clock.sleep(this.restMs, signal);
    while (!this.isDue && !signal.aborted) await this.woken();
    if (signal.aborted) return 'idle';
    this.timer?.cancel();
    this.shortBytes = 0;
    [this.isDue, this.restMs, this.steppedMs] = [false, 0, clock.monotonicMs()];
    try {
      await this.clean(signal);
    } catch (error) {
      [this.isDue, this.isPending, this.restMs] = [true, false, settings.retryMsMax];
      this.options.pace.backlog = 0;
      throw error;
    }
    return this.isPending ? 'busy' : 'idle';
  }

  private woken(): Promise<void> {
    return new Promise((resolve) => {
      this.resume = resolve;
    });
  }

  private wakeLater(): void {
    const { clock, settings } = this.options.context;
    this.timer?.cancel();
    this.timer = clock.after(settings.idleSealMs, () => this.wake());
  }

  private async clean(signal: AbortSignal): Promise<void> {
    const { context, queue, pace, mover } = this.options;
    const { clock, settings } = context;
    this.guest.sample();
    // On a full cluster the copies would only wait in memory. `SpaceFreer` takes over.
    if (queue.failure !== undefined || queue.isRefused || context.storeSpace.isRefusing) {
      [this.isPending, pace.backlog] = [false, 0];
      return;
    }
    this.isPending = true;
    const isStale = this.census !== undefined && clock.monotonicMs() < this.census.untilMs;
    const census = this.count();
    const pressure = this.throttle(census);
    // A slowed guest stores few segments, so its delay is also reviewed by time.
    if (pace.backlog > 0) this.wakeLater();
    if (this.sparesWriteGroup()) return this.wakeLater();
    if (census.newlyDeadBytes >= this.checkpointBytesMin(census)) this.checkpoint();
    // The next stored segment wakes the cleaner.
    if (this.isAhead()) return;
    const task = this.policy.next(census);
    const isIdle = task.kind === 'none' || task.kind === 'later';
    if (isIdle && census.newlyDeadBytes >= this.checkpointBytesMin()) {
      if (this.hasUnrecordedCopies() || (task.kind === 'none' && this.guest.isQuiet))
        this.checkpoint();
      else return this.wakeLater();
    }
    if (task.kind === 'later' || (task.kind === 'none' && isStale)) return this.wakeLater();
    if (task.kind === 'none') {
      this.isPending = false;
      return mover.rest();
    }
    await this.perform(task, signal);
    const haste = this.policy.isRollingLate(census) ? 1 : Math.min(1, pressure / throttlePressure);
    const restMs = (clock.monotonicMs() - this.steppedMs) * settings.reclaimRestRatio * (1 - haste);
    [this.isDue, this.restMs] = [true, Math.min(Math.max(restMs, Number(isStale)), restMsMax)];
  }

  private count(): Census {
    const { context, state, pins, checkpointer, queue } = this.options;
    const nowMs = context.clock.monotonicMs();
    if (this.census !== undefined && nowMs < this.census.untilMs) return this.census.of;
    const of = takeCensus({
      segments: state.segments.all(),
      pins,
      checkpointed: checkpointer.next,
      next: queue.newest + 1,
      liveShareMax: this.policy.liveShareMax,
      damaged: this.policy.damaged,
    });
    this.policy.noteCensus(of, Math.max(0, of.freeableBytes - this.checkpointBytesMin(of)));
    this.census = { of, untilMs: nowMs + Math.floor(state.segments.count / segmentsPerMs) };
    return of;
  }

  /** Returns the pressure. */
  private throttle(census: Census): number {
    const pressure = this.sparesWriteGroup() ? 0 : this.policy.pressure(census);
    this.options.pace.backlog = Math.max(0, (pressure - throttlePressure) / (1 - throttlePressure));
    return pressure;
  }

  /** A batch or a checkpoint ends in-place overwrites, which cost no space while they last. */
  private sparesWriteGroup(): boolean {
    const { context, queue } = this.options;
    const isRecent =
      context.clock.monotonicMs() - this.checkpointedMs < context.settings.writeBackMs;
    return isRecent && this.guest.isAbsorbed && !queue.group.isEmpty;
  }

  /** The next pin would hold the originals of these copies too. */
  private hasUnrecordedCopies(): boolean {
    const { headWriter, checkpointer } = this.options;
    return (headWriter.now.sharedCopies?.border ?? 0) > checkpointer.next;
  }

  private isAhead(): boolean {
    const { unstored } = this.options.queue;
    const own = unstored.filter(({ segment }) => segment.hasMovedData === true).length;
    return own > queueShare * (unstored.length - own);
  }

  /** What a checkpoint must free. Pass a census for a checkpoint during writing or cleaning. */
  private checkpointBytesMin(midst?: Census): number {
    const { context, checkpointer } = this.options;
    const { segmentBytes } = context.settings;
    const share = midst === undefined ? 0 : Math.max(4 * segmentBytes, midst.liveBytes / 16);
    return Math.max(segmentBytes, checkpointFactor * checkpointer.nextBytes, share);
  }

  /** The checkpoint runs beside the next batches. */
  private checkpoint(): void {
    const { context, checkpointer, freer, queue, writer } = this.options;
    const { clock, settings, storeSpace } = context;
    if (storeSpace.wasFullLately) freer.wake(0);
    else if (clock.monotonicMs() < this.checkpointRetryMs) this.wakeLater();
    else if (!this.isCheckpointing) {
      // Segments that a revert abandoned die only after a further segment.
      if (queue.newest < checkpointer.next) writer.beginSegment();
      if (queue.newest < checkpointer.next) {
        this.wakeLater();
        return;
      }
      this.isCheckpointing = true;
      this.checkpointedMs = clock.monotonicMs();
      void checkpointer.attempt().then((isWritten) => {
        if (!isWritten) this.checkpointRetryMs = clock.monotonicMs() + settings.retryMsMax;
        [this.isCheckpointing, this.census] = [false, undefined];
        this.wake();
      });
    }
  }

  private async perform(task: Task, signal: AbortSignal): Promise<void> {
    const { context, mover, queue } = this.options;
    let damage: unknown;
    const hooks: MoveHooks = {
      signal,
      beforeAppend: () => queue.seal(),
      afterAppend: () => {
        const open = queue.unstored.at(-1);
        if (open !== undefined && task.kind === 'order') open.mayBeCold = false;
        queue.seal();
      },
      waitForBuffer: async () => {
        // Other volumes may be waiting for this batch's slot.
        const waiting = this.unlessStopped(context.buffers.available(), signal);
        const isFree = await unlessLate(context.clock, context.settings.retryMsMax, waiting);
        return isFree === true && !context.storeSpace.isRefusing;
      },
      onDamaged: (segment, error) => {
        this.policy.damaged.add(segment);
        this.census = undefined;
        damage = error;
      },
    };
    const pieces = await this.piecesOf(task, hooks);
    if (pieces.length > 0) await this.withBatchSlot(() => mover.move(pieces, hooks), signal);
    if (damage !== undefined) throw damage;
  }

  private async withBatchSlot(move: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    const { batches } = this.options.context;
    const entered = batches.enter();
    try {
      if (await this.unlessStopped(entered, signal)) await move();
    } finally {
      void entered.then(() => batches.leave());
    }
  }

  /** False if the job is stopped first. */
  private unlessStopped(event: Promise<void>, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) resolve(false);
      this.onStop = () => resolve(false);
      event.then(() => resolve(true), reject);
    });
  }

  private async piecesOf(task: Task, hooks: MoveHooks): Promise<readonly Piece[]> {
    if (task.kind === 'empty') {
      const pieces = await this.livePiecesOf(task.segments, hooks);
      if (this.arePinsRolling) await this.recordSharedCopies(pieces);
      return pieces;
    }
    if (task.kind !== 'order') return [];
    await this.recordSharedCopies(task.pieces, task.isGathering);
    return task.pieces;
  }

  /** One batch, in address order. The last segment may be left with some of its data. */
  private async livePiecesOf(segments: readonly Segment[], hooks: MoveHooks): Promise<Piece[]> {
    const { mover, context } = this.options;
    const found: Piece[][] = [];
    for (const segment of segments)
      if (!hooks.signal.aborted) found.push(await mover.piecesOf(segment, hooks));
    const [batch = []] = batchesOf(found.flat(), context.settings.segmentBytes);
    return batch.sort((a, b) => a.start - b.start);
  }

  /** The head row records the copies, so that reopening the volume does not renew the allowance. */
  private async recordSharedCopies(pieces: readonly Piece[], isGathered = false): Promise<void> {
    const { pins, headWriter, queue } = this.options;
    let bytes = 0;
    for (const { segment, sectors } of pieces)
      if (segment.owner === undefined && isShared(pins, segment)) bytes += sectors * sectorBytes;
    if (bytes === 0) return;
    const sharedCopies = this.policy.noteSharedCopies(
      { border: queue.newest + 2, bytes },
      isGathered,
    );
    await headWriter.change((head) => ({ ...head, sharedCopies }));
  }
}
