/** Ends an open volume, and runs its background jobs until then. */
import { Failure, isFailure, type RunningJob } from '#common';
import type { EngineContext } from './context.ts';
import { withinDeadline } from './deadline.ts';
import type { Flusher } from './flusher.ts';
import { closedHead, type VolumeSpace } from './head/head.ts';
import type { HeadWriter } from './head/head-writer.ts';
import type { Backlog } from './log/backlog.ts';
import type { Checkpointer } from './map/checkpointer.ts';
import { scheduleExpiry } from './points/expiry-rows.ts';
import { historyExpiryUs } from './points/history.ts';
import type { Pinning } from './points/pinning.ts';
import type { BootSet } from './reading/boot-set.ts';
import type { VolumeState } from './reading/reader.ts';
import type { SegmentQueue } from './segments/segment-queue.ts';
import { closed } from './segments/segments.ts';
import type { SpaceFreer } from './segments/space-freer.ts';
import type { Uploader } from './segments/uploader.ts';

export interface CloserParts {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly epoch: number;
  readonly state: VolumeState;
  readonly headWriter: HeadWriter;
  readonly queue: SegmentQueue;
  readonly uploader: Uploader;
  readonly flusher: Flusher;
  readonly checkpointer: Checkpointer;
  readonly pinning: Pinning;
  readonly jobs: readonly { start(): RunningJob }[];
  readonly freer: SpaceFreer;
  readonly backlog: Backlog;
  readonly bootSet: BootSet;
  readonly space: () => VolumeSpace;
}

const handedOver = () =>
  new Failure(
    'closed',
    'volume-moved',
    'The volume has moved to another worker. Retry the request',
  );

export const isHandedOver = ({ code }: Failure): boolean => code === 'volume-moved';

export class Closer {
  closing: Promise<void> | undefined;
  private readonly parts: CloserParts;
  private running: readonly RunningJob[] = [];

  constructor(parts: CloserParts) {
    this.parts = parts;
    this.startJobs();
  }

  close(): Promise<void> {
    return this.once(() => this.closeOnce());
  }

  handOver(): Promise<void> {
    return this.once(() => this.handOverOnce());
  }

  async discard(): Promise<void> {
    await this.closing?.catch(() => undefined);
    this.closing ??= this.stop().then(() => this.end(closed()));
    await this.closing;
  }

  private once(close: () => Promise<void>): Promise<void> {
    this.closing ??= close().catch((error: unknown) => {
      this.closing = undefined;
      throw error;
    });
    return this.closing;
  }

  private async closeOnce(): Promise<void> {
    const { context, volumeId, queue, backlog } = this.parts;
    await this.stop();
    try {
      if (queue.failure === undefined)
        await withinDeadline(context, volumeId, (timedOut) => this.finish(timedOut));
    } catch (error) {
      if (!isFailure(error)) throw error;
      // Fall back to the journal, from which the next open recovers.
      const fields = { err: error, volumeId };
      context.log.warn(fields, 'closing a volume with segments that are not uploaded yet');
      if (queue.failure === undefined && !backlog.isPending) await this.secure();
    }
    await this.end(closed());
  }

  /** A handover never falls back to the journal, which only the main thread can recover from. */
  private async handOverOnce(): Promise<void> {
    const { context, volumeId, queue } = this.parts;
    await this.stop();
    try {
      await withinDeadline(context, volumeId, (timedOut) => this.store(timedOut));
      if (queue.failure !== undefined) throw queue.failure;
    } catch (error) {
      if (queue.failure === undefined) this.startJobs();
      throw error;
    }
    await this.end(handedOver());
  }

  private startJobs(): void {
    this.running = this.parts.jobs.map((job) => job.start());
  }

  private async stop(): Promise<void> {
    await Promise.all(this.running.map((job) => job.stop()));
    // Wait for a pin that is being written: the caller may delete the volume next.
    await this.parts.pinning.idle();
  }

  private async secure(): Promise<void> {
    const { context, volumeId, queue, flusher } = this.parts;
    try {
      await withinDeadline(context, volumeId, () => flusher.flush());
    } catch (error) {
      if (isFailure(error) && queue.failure !== undefined) return;
      this.startJobs();
      throw error;
    }
  }

  /** No step starts after `timedOut`: the volume may be in use again, released or reopened. */
  private async store(timedOut: AbortSignal): Promise<void> {
    const { bootSet, queue, backlog, checkpointer } = this.parts;
    await bootSet.finish();
    timedOut.throwIfAborted();
    await queue.drain();
    await backlog.stored();
    timedOut.throwIfAborted();
    await checkpointer.finish();
  }

  private async finish(timedOut: AbortSignal): Promise<void> {
    const { context, volumeId, headWriter, space } = this.parts;
    await this.store(timedOut);
    timedOut.throwIfAborted();
    const dueUs = historyExpiryUs(headWriter.now);
    if (dueUs !== undefined) await scheduleExpiry(context.tables, volumeId, dueUs);
    timedOut.throwIfAborted();
    await headWriter.change((head) => ({ ...closedHead(head), space: space() }));
    timedOut.throwIfAborted();
    await context.openMarkers.remove(volumeId);
  }

  private async end(reason: Failure): Promise<void> {
    const { context, volumeId, epoch, state, queue } = this.parts;
    const { uploader, flusher, freer, backlog, checkpointer } = this.parts;
    queue.end(reason);
    for (const part of [uploader, flusher, freer, backlog, checkpointer]) await part.idle();
    const { buffers, cache, sharedSegments } = context;
    sharedSegments.closed(volumeId, epoch);
    queue.release();
    for (const segment of state.segments.all()) buffers.forget(segment);
    state.segments.clear((cacheId) => cache.drop(cacheId));
  }
}
