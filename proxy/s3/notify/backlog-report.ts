/** Shows each target's backlog in `pileus status` and in the metrics. */
import {
  Counter,
  Gauge,
  type JobTracker,
  type Metrics,
  reportFailure,
  reportSuccess,
  sumOf,
  trackJob,
  type Work,
  type WorkObservers,
} from '#common';
import type { QueueSummary } from './event-queue.ts';

const name = 'bucket notifications';

/** A receiver may itself wait for a healthy store, so its outage leaves the cloud healthy. */
const workOf = (subject: string, remedy: string): Work => ({
  name,
  subject,
  remedy,
  dependsOnProject: true,
});
const deliveryTo = (target: string): Work =>
  workOf(
    `target ${target}`,
    'bring back the receiver, or correct the target with `pileus target set`',
  );

export class BacklogReport {
  readonly delivered: Counter<'target'>;
  readonly refused: Counter<'target'>;
  private readonly lost: Counter;
  private readonly backlog: Gauge<'target'>;
  private readonly observers: WorkObservers;
  private readonly jobs = new Map<string, JobTracker>();

  constructor({
    observers,
    metrics,
  }: { readonly observers: WorkObservers; readonly metrics: Metrics }) {
    const registers = [metrics];
    const labelNames = ['target'] as const;
    this.observers = observers;
    this.backlog = new Gauge({
      name: 'pileus_s3_notifications_backlog',
      help: 'Notifications of the whole cluster that a target has not accepted yet.',
      labelNames,
      registers,
    });
    this.delivered = new Counter({
      name: 'pileus_s3_notifications_delivered_total',
      help: 'Notifications that a target has accepted.',
      labelNames,
      registers,
    });
    this.refused = new Counter({
      name: 'pileus_s3_notifications_refused_total',
      help: 'Changes that were refused because a backlog had reached s3.notificationsMax.',
      labelNames,
      registers,
    });
    this.lost = new Counter({
      name: 'pileus_s3_notifications_lost_total',
      help: 'Notifications for a target that is not configured, and of reads that were not stored.',
      registers,
    });
  }

  show(queues: readonly QueueSummary[], hasTarget: (name: string) => boolean): void {
    const waiting = Map.groupBy(
      queues.filter(({ size }) => size > 0),
      ({ target }) => target,
    );
    for (const [target, job] of this.jobs) {
      if (waiting.has(target)) continue;
      job.close();
      this.jobs.delete(target);
      this.backlog.set({ target }, 0);
      reportSuccess(this.observers, deliveryTo(target));
    }
    for (const [target, ofTarget] of waiting) {
      const size = sumOf(ofTarget.map((queue) => queue.size));
      const error = hasTarget(target)
        ? ofTarget.find((queue) => queue.error !== undefined)?.error
        : 'The target is not configured, and its events are discarded after a day';
      const job = this.jobs.getOrInsertComputed(target, () =>
        trackJob(this.observers, { name, subject: `target ${target}` }),
      );
      job.report({ done: size, unit: 'events waiting', pausedBecause: error });
      this.backlog.set({ target }, size);
      if (error === undefined) reportSuccess(this.observers, deliveryTo(target));
      else
        reportFailure(this.observers, deliveryTo(target), new Error(`${error} (${size} waiting)`));
    }
  }

  /** Counts an event that will not be sent. `status` names its bucket for the next minutes. */
  lose(bucket: string | undefined, error: unknown): void {
    this.lost.inc();
    const remedy = "check the bucket's notification rules, their targets, and the receivers";
    const work =
      bucket === undefined
        ? workOf('audit records of a removed target are discarded', 'read them with `pileus audit`')
        : workOf(`events of bucket ${bucket} are lost`, remedy);
    reportFailure(this.observers, { ...work, isCertain: true }, error);
  }
}
