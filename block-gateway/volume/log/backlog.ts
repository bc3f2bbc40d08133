/**
 * Segments that recovery found and a full store did not accept. They wait in the segment queue, and the volume can be read meanwhile.
 *
 * Until all of them are stored, the head row still names the previous run, and the previous write log and memory remain its source of truth. Nothing
 * that this opening logs would be found after a crash, so no change is acknowledged before `stored` has resolved.
 */
import { type Failure, isFailure } from '#common';
import type { EngineContext } from '../context.ts';
import type { HeadKeeper } from '../head/head-keeper.ts';
import type { SegmentListener, SegmentQueue } from '../segments/segment-queue.ts';
import { StoredMark } from '../segments/stored-mark.ts';
import type { Unfinished } from './recovery.ts';

export interface BacklogOptions {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly keeper: HeadKeeper;
  readonly queue: SegmentQueue;
  readonly unfinished: Unfinished | undefined;
}

export class Backlog implements SegmentListener {
  private readonly options: BacklogOptions;
  private readonly mark: StoredMark;
  private finishing: Promise<void> | undefined;
  /** The segments that this opening recovered and has not stored. */
  private left: number;

  constructor(options: BacklogOptions) {
    this.options = options;
    const { queue, unfinished } = options;
    this.left = unfinished?.segments.length ?? 0;
    this.mark = new StoredMark(unfinished === undefined ? 1 : 0);
    if (unfinished === undefined) return;
    queue.listen(this);
    queue.restore(unfinished.segments.splice(0));
  }

  get isPending(): boolean {
    return this.mark.through === 0;
  }

  /** Whether a FLUSH has nothing to wait for, because everything came from the write log or the store. */
  get isFlushed(): boolean {
    return this.options.unfinished?.isFromMemory !== true;
  }

  /** Resolves when the volume accepts changes. Fails `store-full` like any other wait for the store. */
  async stored(): Promise<void> {
    if (!this.isPending) return;
    const { failure } = this.options.queue;
    if (failure !== undefined) throw failure;
    await this.mark.reached(1);
  }

  async idle(): Promise<void> {
    await this.finishing;
  }

  onStored({ isRecovered }: { readonly isRecovered: boolean }): void {
    const { unfinished } = this.options;
    if (isRecovered && --this.left === 0 && unfinished !== undefined)
      this.finishing = this.finish(unfinished);
  }

  onRefused(failure: Failure): void {
    this.mark.refuse(failure);
  }

  private async finish(unfinished: Unfinished): Promise<void> {
    const { context, volumeId, keeper, queue } = this.options;
    while (queue.failure === undefined) {
      try {
        await keeper.change(unfinished.withNewRun);
        this.mark.note(1);
        await unfinished.cleanUp();
        return;
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (error.kind === 'denied' || error.kind === 'missing') return queue.lose(error);
        context.log.warn({ err: error, volumeId }, 'volume recovery is incomplete');
        await queue.sleep(context.settings.retryMsMax);
      }
    }
  }
}
