/** One worker's queues with their courier, and the job that renews, adopts and reports them. */

import { isFailure, randomHex, startJob, type WakeableJob } from '#common';
import { BacklogReport } from './backlog-report.ts';
import { Courier, type CourierOptions } from './courier.ts';
import { HeldQueues, renewalMs } from './held-queues.ts';

export interface QueueWorkerOptions extends CourierOptions {
  /** Only the main thread adopts the queues of workers that have ended. */
  readonly isMainThread: boolean;
  /** While true, another API node reports the cluster's backlog. */
  readonly isPaused?: (() => boolean) | undefined;
}

/** Without targets and queues, the job only looks for a target whose announcement it has missed. */
const unusedMs = 60_000;

export class QueueWorker {
  readonly report: BacklogReport;
  readonly courier: Courier;
  readonly queues: HeldQueues;
  private readonly options: QueueWorkerOptions;
  private job: WakeableJob | undefined;
  private hasTargets = false;
  private isWatching: boolean;
  private isResting = true;
  private isClosed = false;

  constructor(options: QueueWorkerOptions) {
    this.options = options;
    this.report = new BacklogReport(options);
    this.courier = new Courier(options, this.report);
    this.queues = new HeldQueues(this.courier, randomHex(options.random, 8));
    this.isWatching = options.isMainThread;
    if (!options.isMainThread) return;
    options.targets.onChange(() => this.wake());
    this.wake();
  }

  /** See `HeldQueues.append`. */
  async append(...call: Parameters<HeldQueues['append']>): ReturnType<HeldQueues['append']> {
    try {
      return await this.queues.append(...call);
    } finally {
      if (this.isResting) this.wake();
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.job?.stop();
    await this.courier.close(() => this.queues.stop());
    await this.queues.release().catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      this.options.log.warn({ err: error }, 'queued notifications wait until their lease expires');
    });
  }

  private wake(): void {
    if (this.isClosed) return;
    const { clock, log, observers } = this.options;
    const step = () => this.maintain().then(() => 'idle' as const);
    const idleMs = () => {
      this.isResting = !this.isWatching && this.queues.isIdle;
      return this.isResting ? unusedMs : renewalMs;
    };
    this.isResting = false;
    this.job?.wake();
    this.job ??= startJob(
      { name: 'notification queues', step },
      { clock, log, observers, restRatio: 0, idleMs },
    );
  }

  private async maintain(): Promise<void> {
    const { targets, isMainThread, isPaused } = this.options;
    if (!isMainThread) return this.queues.isIdle ? undefined : await this.queues.renew();
    // Renews before anything that can fail, since other workers assume that the worker of an old
    // lease is dead.
    const isRenewed = this.isWatching || !this.queues.isIdle;
    if (isRenewed) await this.queues.renew();
    await targets.maintain();
    const known = await (this.hasTargets ? targets.recent() : targets.fresh());
    this.hasTargets = known.size > 0;
    this.isWatching ||= this.hasTargets;
    if (!isRenewed) return;
    const hasTarget = (name: string) => known.has(name);
    for (const { target } of this.queues.summaries())
      this.courier.noteMissing(target, !hasTarget(target));
    await this.queues.adopt(hasTarget);
    const all = this.queues.summaries();
    this.report.show(isPaused?.() === true ? [] : all, hasTarget);
    this.isWatching = this.hasTargets || all.length > 0;
  }
}
