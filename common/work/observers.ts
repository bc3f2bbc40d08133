/** What the background work of a thread reports to, and what may slow or pause that work. */
import type { Clock, Timer } from '../clock.ts';
import type { Idleness } from './idleness.ts';
import type { JobPauses } from './job-pauses.ts';
import type { JobName, JobTracker } from './job-progress.ts';
import type { Work, WorkHealth } from './work-health.ts';

export interface WorkObservers {
  /** Lists failing work and running jobs in `pileus status`. */
  readonly work?: WorkHealth | undefined;
  /** Only in a thread that sees all activity of its process. */
  readonly idleness?: Idleness | undefined;
  /** Only in a process that records its crashes. */
  readonly pauses?: JobPauses | undefined;
}

/** For tests and short commands, which have no status: nothing is recorded or slowed. */
export const noObservers: WorkObservers = {};

export function reportFailure(observers: WorkObservers, work: Work, error: unknown): void {
  observers.work?.failed(work, error);
}

/** Also for work that has ended for good. */
export function reportSuccess(observers: WorkObservers, work: Work): void {
  observers.work?.succeeded(work);
}

/** Lists a job in `pileus status` from its first report until the tracker is closed. */
export function trackJob(observers: WorkObservers, job: JobName): JobTracker {
  return observers.work?.jobs.track(job) ?? { report: () => {}, close: () => {} };
}

/** Returns all polls of the process to their usual pace. */
export function noteActivity(observers: WorkObservers): void {
  observers.idleness?.note();
}

/** `clock.after` for a poll that is no job. */
export function pollAfter(
  { clock, observers }: { readonly clock: Clock; readonly observers: WorkObservers },
  delayMs: number,
  run: () => void,
): Timer {
  const { idleness } = observers;
  if (idleness === undefined) return clock.after(delayMs, run);
  const fire = () => {
    idleness.forget(wake);
    run();
  };
  const wake = () => {
    timer.cancel();
    timer = clock.after(0, fire);
  };
  let timer = clock.after(idleness.stretch(delayMs, wake), fire);
  return {
    cancel: () => {
      idleness.forget(wake);
      timer.cancel();
    },
  };
}
