/**
 * Converts trims and deleted snapshots into free space, also on a full cluster (decision 29).
 *   1. If several segments fit and the cluster was not full recently, checkpoint if enough is dead,
 *      and stop.
 *   2. Otherwise checkpoint into the devices' reserve, if that frees as much as it stores.
 *   3. Rewrite a batch of sparse segments and repeat step 2, until no batch is worthwhile.
 */

import { isFailure, type Timer } from '#common';
import type { Mover } from '../cleaning/mover.ts';
import { type EngineContext, uploadWindow } from '../context.ts';
import { isFenced } from '../head/head-row.ts';
import { type Checkpointer, checkpointFactor } from '../map/checkpointer.ts';
import type { PinSet } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { Writer } from '../writer.ts';
import { type SegmentListener, type SegmentQueue, spareSegmentsMax } from './segment-queue.ts';
import {
  balanceOf,
  type CompactionBatch,
  chooseBatch,
  fullLiveShare,
  type SpaceBalance,
  sparseLiveShare,
  type VolumeView,
} from './space-plan.ts';
import { isDeviceFull } from './store-space.ts';

export interface SpaceFreerOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly pins: PinSet;
  readonly checkpointer: Checkpointer;
  readonly mover: Mover;
  readonly volumeId: string;
  readonly epoch: number;
  readonly queue: SegmentQueue;
  readonly writer: Writer;
}

export class SpaceFreer implements SegmentListener {
  private readonly options: SpaceFreerOptions;
  private timer: Timer | undefined;
  private running: Promise<void> | undefined;
  /** Data has died since the last round began. */
  private isDue = false;
  private isCompacting = false;
  /** How much the next checkpoint may store beyond what it frees. */
  private allowanceBytes = 0;

  constructor(options: SpaceFreerOptions) {
    this.options = options;
    options.queue.listen(this);
  }

  /** Schedules a round, because data may have died. */
  wake(delayMs = this.options.context.settings.idleSealMs): void {
    this.isDue = true;
    if (this.running !== undefined || this.options.queue.failure !== undefined) return;
    if (delayMs > 0 && this.timer !== undefined) return;
    this.timer?.cancel();
    this.timer = this.options.context.clock.after(delayMs, () => this.start());
  }

  /** Lets a few recovered segments use the reserve, because a trim or FLUSH waits for them. */
  unblock(): void {
    this.allowanceBytes = uploadWindow * this.options.context.settings.segmentBytes;
    this.options.queue.expectSpace();
    this.wake(0);
  }

  /** An overwrite frees space too. */
  onFull(): void {
    this.wake();
  }

  /** Whether an idle volume must stay open to store segments or free space on a full cluster. */
  async isNeeded(): Promise<boolean> {
    const { queue, context } = this.options;
    if (queue.failure !== undefined) return false;
    if (this.isCompacting) return true;
    const isActive = this.isDue || this.running !== undefined;
    const mayCompact = isActive && this.batch(fullLiveShare) !== undefined;
    if (!mayCompact && queue.unstored.every(({ usedBytes }) => usedBytes === 0)) return false;
    try {
      const isShort = () => mayCompact && context.storeSpace.wasFullLately;
      // The probe notes a shortage.
      if (!isShort() && !(await this.isFull()) && !isShort()) return false;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // Closing handles an unreachable cluster itself.
      return false;
    }
    if (this.isDue) this.wake(0);
    return true;
  }

  /** The queue must have ended. */
  async idle(): Promise<void> {
    this.timer?.cancel();
    await this.running;
  }

  private start(): void {
    const { context, volumeId } = this.options;
    const { clock, settings, log } = context;
    const beganMs = clock.monotonicMs();
    this.timer = undefined;
    this.isDue = false;
    const next = (delayMs: number | undefined) => {
      this.running = undefined;
      if (delayMs !== undefined || this.isDue) this.wake(delayMs);
    };
    this.running = this.round().then(
      (hasMoved) => {
        this.isCompacting = hasMoved;
        const restMs = (clock.monotonicMs() - beganMs) * settings.reclaimRestRatio;
        next(this.isCompacting ? Math.min(1 + restMs, settings.idleSealMs) : undefined);
      },
      (error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (isFenced(error)) this.options.queue.lose(error);
        if (error.kind !== 'closed')
          log.warn({ err: error, volumeId }, "could not free a volume's dead data yet");
        this.isCompacting = false;
        next(settings.retryMsMax);
      },
    );
  }

  /** True when a batch was rewritten, and another may follow. */
  private async round(): Promise<boolean> {
    const { queue, context } = this.options;
    const { freedBytes } = balanceOf(this.view());
    if (freedBytes === 0 && !queue.isRefused && this.batch(fullLiveShare) === undefined)
      return false;
    const isFull = await this.isFull();
    if (!isFull && !context.storeSpace.wasFullLately) {
      await this.checkpointIfWorthwhile();
      return false;
    }
    // One volume at a time, so that all volumes together borrow no more than one batch from the
    // reserve.
    const hasMoved = await context.storeSpace.borrow(async () => {
      await this.checkpointFromReserve();
      return await this.compact(isFull ? fullLiveShare : sparseLiveShare);
    });
    if (hasMoved === undefined) this.isDue = true;
    return hasMoved === true;
  }

  private async checkpointIfWorthwhile(): Promise<void> {
    const { queue, checkpointer, context } = this.options;
    await checkpointer.idle();
    const { freedBytes } = balanceOf(this.view());
    if (freedBytes === 0 || freedBytes < checkpointFactor * checkpointer.bytes) return;
    // A checkpoint seals the open segment, which costs a busy guest more than it frees.
    const isBusy = queue.unstored.length > 0 && freedBytes < context.settings.segmentBytes;
    if (isBusy || checkpointer.isRunning) this.isDue = true;
    else await this.checkpoint(queue.newest);
  }

  /**
   * False if the checkpoint would have no effect, store more than it frees, or exceed the reserve.
   */
  private async checkpointFromReserve(): Promise<boolean> {
    const { checkpointer, queue, context } = this.options;
    await checkpointer.idle();
    const before = balanceOf(this.view());
    if (!this.pays(before) || !(await this.fits(before.storeBytes, true))) return false;
    // Guests may have written during the wait.
    const now = balanceOf(this.view());
    const hasGrown = now.storeBytes > before.storeBytes + context.settings.segmentBytes;
    if (checkpointer.isRunning || hasGrown || !this.pays(now)) {
      this.isDue = true;
      return false;
    }
    this.allowanceBytes = 0;
    queue.lend(now.storeThrough);
    await this.checkpoint(now.storeThrough);
    return true;
  }

  private pays({ freedBytes, costBytes, storeBytes, droppedBytes }: SpaceBalance): boolean {
    const { unstored } = this.options.queue;
    const allowanceBytes = unstored[0]?.isRecovered === true ? this.allowanceBytes : 0;
    return freedBytes + storeBytes + droppedBytes > 0 && costBytes <= freedBytes + allowanceBytes;
  }

  private async checkpoint(storeThrough: number): Promise<void> {
    const { checkpointer, queue, writer } = this.options;
    // Segments that a revert abandoned die at the next boundary, which needs a new segment.
    if (queue.newest < checkpointer.next) writer.beginSegment();
    const isAll =
      storeThrough >= queue.newest || queue.unstored.every((one) => one.usedBytes === 0);
    await checkpointer.now(isAll ? queue.newest : storeThrough);
    // The sweep skips segments that are being read.
    if (balanceOf(this.view()).freedBytes > 0) this.isDue = true;
  }

  private async compact(liveShareMax: number): Promise<boolean> {
    const { mover, queue } = this.options;
    const batch = this.batch(liveShareMax);
    if (batch === undefined) return false;
    if (!(await this.fits(balanceOf(this.view()).storeBytes + batch.liveBytes, true))) return false;
    for (const segment of batch.segments) if (!(await mover.empty(segment, queue.signal))) break;
    return await this.checkpointFromReserve();
  }

  /** Undefined if no batch frees enough for its checkpoint and the unstored segments. */
  private batch(liveShareMax: number): CompactionBatch | undefined {
    const { context, checkpointer } = this.options;
    const { segmentBytes } = context.settings;
    const { costBytes, freedBytes } = balanceOf(this.view());
    const deadBytesMin = Math.max(1, checkpointer.bytes, costBytes - freedBytes);
    const batch = chooseBatch(this.view(), {
      liveShareMax,
      deadBytesMin,
      liveBytesMin: Math.max(segmentBytes, checkpointFactor * checkpointer.bytes),
      liveBytesMax: (spareSegmentsMax - 1) * segmentBytes,
    });
    return batch.deadBytes >= deadBytesMin ? batch : undefined;
  }

  private view(): VolumeView {
    const { state, queue, pins } = this.options;
    const { unstored } = queue;
    const timed = pins.keepsBase || (queue.timed && !pins.isBaseExpired);
    return { segments: state.segments.all(), unstored, pins, next: queue.newest + 1, timed };
  }

  private async isFull(): Promise<boolean> {
    const { queue, context } = this.options;
    const { segmentBytes } = context.settings;
    if (queue.isRefused) return true;
    if ((await this.probe(spareSegmentsMax * segmentBytes, false)) === undefined) return false;
    // Other writers take the last few segments at once, when this volume may be closed.
    context.storeSpace.noteShort();
    return !(await this.fits(segmentBytes, false));
  }

  private async fits(bytes: number, frees: boolean): Promise<boolean> {
    return !this.options.context.storeSpace.noteFailed(await this.probe(bytes, frees));
  }

  /**
   * Opens and aborts a blob, and returns the error if there is no space. Devices admit a blob by
   * its announced length, before any data.
   */
  private async probe(lengthHint: number, frees: boolean): Promise<unknown> {
    const { context, volumeId: scope, epoch } = this.options;
    try {
      const writer = await context.blobs.open({ fence: { scope, epoch }, lengthHint, frees });
      await writer.abort();
      return undefined;
    } catch (error) {
      if (!isDeviceFull(error)) throw error;
      return error;
    }
  }
}
