/** The job of an open volume that releases its expired history, and a deleted parent. */
import { type RunningJob, startJob, type WakeableJob, waitMsUntil } from '#common';
import { nextSegmentOf } from '../head/head.ts';
import type { SpaceFreer } from '../segments/space-freer.ts';
import { historyExpiryUs } from './history.ts';
import { ParentRelease, type ParentReleaseOptions } from './parent-release.ts';
import type { Pinning } from './pinning.ts';

export interface ReleaserOptions extends ParentReleaseOptions {
  readonly pinning: Pinning;
  readonly freer: SpaceFreer;
}

/**
 * No event tells a clone that its parent was deleted, or that it has overwritten enough of the
 * parent's data.
 */
const reviewMs = 600_000;

export class Releaser {
  private readonly options: ReleaserOptions;
  private readonly parent: ParentRelease;
  private job: WakeableJob | undefined;
  private isStepping = false;

  constructor(options: ReleaserOptions) {
    this.options = options;
    this.parent = new ParentRelease(options, () => this.wake());
    options.pins.writtenUs = options.context.clock.latestUs();
  }

  start(): RunningJob {
    const { context, volumeId } = this.options;
    const { clock, log, observers } = context;
    const work = { name: 'volume-release', step: () => this.step() };
    const pace = { restRatio: 0, idleMs: () => this.idleMs() };
    this.job = startJob(work, { clock, log, observers, ...pace, subject: `volume ${volumeId}` });
    return this.job;
  }

  wake(): void {
    this.job?.wake();
  }

  /**
   * Called for an idle volume. A closed clone is not reviewed again, so an idle clone is reviewed
   * once more.
   */
  async hasWorkBeforeClosing(): Promise<boolean> {
    const isDue = this.options.queue.failure === undefined && (await this.parent.isDue());
    if (isDue) this.wake();
    return isDue || this.isStepping || this.parent.isUnderWay;
  }

  private async step(): Promise<'idle'> {
    if (this.options.queue.failure !== undefined) return 'idle';
    this.isStepping = true;
    try {
      await this.expire();
      await this.parent.review();
    } finally {
      this.isStepping = false;
    }
    return 'idle';
  }

  private async expire(): Promise<void> {
    const { context, headWriter, pins, pinning, freer, cleaner } = this.options;
    const { keepsBase } = pins;
    pins.passedUs = context.clock.earliestUs();
    const [oldest] = headWriter.now.history ?? [];
    if (oldest !== undefined && (historyExpiryUs(headWriter.now) ?? 0) <= pins.passedUs) {
      await pinning.expireHistory();
      cleaner.noteReleased(nextSegmentOf(oldest));
    } else if (keepsBase === pins.keepsBase) return;
    freer.wake(0);
    cleaner.wake();
  }

  private idleMs(): number {
    const { context, headWriter, pins } = this.options;
    const { clock, settings } = context;
    const { retentionS = 0 } = headWriter.now;
    const times = [historyExpiryUs(headWriter.now), pins.keepsBase ? pins.baseExpiryUs : undefined];
    const waitMs = Math.min(
      this.parent.isUnderWay ? 0 : reviewMs,
      // What is written or checkpointed from now on lasts at least that long.
      retentionS > 0 ? retentionS * 1000 : reviewMs,
      ...times.flatMap((atUs) => (atUs === undefined ? [] : waitMsUntil(clock, atUs))),
    );
    return Math.max(waitMs, settings.idleSealMs);
  }
}
