/**
 * Uploads sealed segments in order, a few at a time. Failed uploads are retried while the volume is
 * open. Segments wait in memory meanwhile, and block writes once there are too many.
 */

import { assert, backoffMs, isFailure, reportFailure, reportSuccess, type Timer } from '#common';
import type { ChunkRelease } from '#quorum';
import { type EngineContext, uploadWindow } from '../context.ts';
import { isFenced } from '../head/head-row.ts';
import type { HeadWriter } from '../head/head-writer.ts';
import type { PendingSegment } from '../pending-segment.ts';
import { bytesOf } from '../units.ts';
import { busyPressure } from './buffers.ts';
import { compressBlocks } from './compression.ts';
import { viewsOf } from './segment-buffer.ts';
import {
  blockEndsOf,
  encodeBlocks,
  encodeBlocksInPlace,
  encodeSegmentHeader,
} from './segment-format.ts';
import type { SegmentListener, SegmentQueue } from './segment-queue.ts';
import { putSpareHeaders, segmentChunks } from './spare-header.ts';
import { deleteWithSpares } from './spares.ts';
import { isDeviceFull } from './store-space.ts';

export interface UploaderOptions {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly epoch: number;
  readonly queue: SegmentQueue;
  readonly headWriter: Pick<HeadWriter, 'now'>;
}

export class Uploader implements SegmentListener {
  private readonly options: UploaderOptions;
  private readonly running = new Set<Promise<void>>();
  /** Set during the pause after an upload. */
  private resting: Timer | undefined;
  uploadedBytes = 0;
  savedBytes = 0;

  constructor(options: UploaderOptions) {
    this.options = options;
    options.queue.listen(this);
    options.queue.signal.addEventListener('abort', () =>
      reportSuccess(options.context.observers, uploadOf(options.volumeId)),
    );
  }

  /** Waits for the uploads in flight. The queue must have ended. */
  async idle(): Promise<void> {
    this.resting?.cancel();
    await Promise.all(this.running);
  }

  /** Starts as many uploads as the limits allow. */
  onReady(): void {
    while (
      this.running.size < this.runningMax() &&
      (this.resting === undefined || this.hurries())
    ) {
      const next = this.options.queue.take();
      if (next === undefined) return;
      const run = this.upload(next).finally(() => {
        this.running.delete(run);
        this.onReady();
      });
      this.running.add(run);
    }
  }

  onStored({ isDropped }: PendingSegment): void {
    const { context, volumeId } = this.options;
    if (isDropped) reportSuccess(context.observers, uploadOf(volumeId));
  }

  /** The fill level of the shared pool or of this volume's limit, whichever is higher. */
  private get pressure(): number {
    const { context, queue } = this.options;
    return Math.max(context.buffers.pressure, queue.behind / context.settings.volumeSegmentsMax);
  }

  /** Concurrency grows with memory pressure, so clients come first while memory is plentiful. */
  private runningMax(): number {
    if (this.options.queue.isAwaited) return uploadWindow;
    return Math.min(uploadWindow, 1 + Math.floor(uploadWindow * 2 * this.pressure));
  }

  private hurries(): boolean {
    return this.options.queue.isAwaited || this.pressure > busyPressure;
  }

  /** Pauses in proportion to the last upload's duration, and less under memory pressure. */
  private restAfter(tookMs: number): void {
    const { clock, settings } = this.options.context;
    const spare = Math.max(0, 1 - 2 * this.pressure);
    this.resting?.cancel();
    this.resting = clock.after(tookMs * settings.uploadRestRatio * spare, () => {
      this.resting = undefined;
      this.onReady();
    });
  }

  private async upload(pending: PendingSegment): Promise<void> {
    const { volumeId, epoch, context, queue } = this.options;
    const { blobId } = pending.segment;
    let beganMs = context.clock.monotonicMs();
    const plain = viewsOf(pending.buffer, 0, pending.usedBytes);
    const blocks = await compressBlocks(plain, pending.coldBlocks, context.compress);
    const savedBytes = pending.usedBytes - bytesOf(blocks);
    // If the volume ended meanwhile, its buffer may be reused, and trailers would corrupt it.
    if (queue.failure !== undefined || pending.isDropped) return;
    const chunks = this.encode(pending, blocks);
    const lengthHint = bytesOf(chunks);
    const fence = { scope: volumeId, epoch };
    for (let attempt = 0; queue.failure === undefined && !pending.isDropped; attempt++) {
      const frees = queue.mayUseReserve(pending);
      try {
        pending.uploads++;
        const onReleased = (how: ChunkRelease) => queue.noteReleased(pending, how);
        const { disks } = this.options.headWriter.now;
        await context.blobs.put(chunks, {
          id: blobId,
          fence,
          lengthHint,
          onReleased,
          frees,
          disks,
        });
        await putSpareHeaders(context.blobs, chunks, { id: blobId, fence, disks });
        if (pending.isDropped) return await deleteWithSpares(context.blobs, blobId);
        if (!frees) context.storeSpace.noteStored();
        reportSuccess(context.observers, uploadOf(volumeId));
        this.uploadedBytes += lengthHint;
        this.savedBytes += savedBytes;
        if (queue.failure === undefined && !pending.isShort)
          this.restAfter(context.clock.monotonicMs() - beganMs);
        queue.noteStored(pending);
        this.onReady();
        return;
      } catch (error) {
        const isLent = !frees && queue.mayUseReserve(pending);
        if (!isLent || !isDeviceFull(error)) await this.rest(error, attempt, pending);
        // An outage is no work, and must not lengthen the pause after this upload.
        beganMs = context.clock.monotonicMs();
      }
    }
  }

  private encode(pending: PendingSegment, blocks: readonly Buffer[]): Buffer[] {
    const { volumeId, epoch } = this.options;
    const { entries, previous, together, segment, usedBytes: dataBytes } = pending;
    const { number, cipher } = segment;
    if (segment.packed) segment.blockEnds = blockEndsOf(blocks);
    const { blockEnds } = segment;
    const fields = {
      volumeId,
      number,
      epoch,
      dataBytes,
      previous,
      together,
      entries,
      blockEnds,
    };
    const header = encodeSegmentHeader(fields);
    // Invariant: the header's length is fixed at sealing. A checkpoint may have recorded it.
    assert(header.length === segment.headerBytes, 'a sealed segment keeps its header length');
    const stored =
      dataBytes === 0 || cipher !== undefined || bytesOf(blocks) < dataBytes
        ? encodeBlocks(blocks, { number, epoch }, cipher)
        : [encodeBlocksInPlace(pending.buffer, dataBytes, number)];
    return segmentChunks(this.options.context.blobs, header, stored);
  }

  private async rest(error: unknown, attempt: number, pending: PendingSegment): Promise<void> {
    const { context, volumeId, queue } = this.options;
    const { number } = pending.segment;
    if (!isFailure(error) || error.kind === 'bug') throw error;
    if (isFenced(error)) {
      queue.lose(error);
      return;
    }
    if (pending.isDropped) return;
    const delayMs = backoffMs(attempt, { firstMs: 20, maxMs: context.settings.retryMsMax });
    context.log.warn({ err: error, volumeId, number, delayMs }, 'segment upload failed; retrying');
    reportFailure(context.observers, uploadOf(volumeId), error);
    if (context.storeSpace.noteFailed(error)) queue.noteFull(pending);
    await queue.sleep(delayMs);
  }
}

const uploadOf = (id: string) => ({ name: 'segment upload', subject: `volume ${id}` });
