/** Background work in small steps, with pauses in proportion to their cost. */
import type { Clock } from '../clock.ts';
import { isFailure } from '../failure.ts';
import type { Logger } from '../log.ts';
import { pausedBecause } from './job-pauses.ts';
import type { RoundProgress } from './job-progress.ts';
import { reportFailure, reportSuccess, trackJob, type WorkObservers } from './observers.ts';
import type { Work } from './work-health.ts';

export * from './job-progress.ts';

/** `busy`: more work is waiting. `idle`: there is none. `throttled`: slow down. */
export type StepOutcome = 'busy' | 'idle' | 'throttled';

export interface BackgroundWork extends Omit<Work, 'subject'> {
  /** One bounded step. A thrown failure is logged and reported, and the job pauses. */
  step(signal: AbortSignal): Promise<StepOutcome>;
  /** The last round's error, for work that skips failed items or waits between rounds. */
  readonly lastError?: unknown;
  /** For `pileus status`. Called after every step; returns undefined between rounds. */
  progress?(): RoundProgress | undefined;
  /** The job's name in `pileus status`, where `name` is not the manual's term. */
  readonly job?: string;
  /**
   * How long the job has waited for another site in total. That time does not count as work, and
   * adds no pause.
   */
  waitedMs?(): number;
}

export interface JobOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** The pause per millisecond of work while busy: 3 limits work to a quarter of the time. */
  readonly restRatio: number;
  /** The pause after a step that found no work. Work that is woken may return a long pause. */
  readonly idleMs: number | (() => number);
  /** Distinguishes jobs of the same name. */
  readonly subject?: string;
  /** The job may pause longer while the process is idle (`idleness.ts`). */
  readonly isPoll?: boolean | undefined;
  /** While true, another process does this work. */
  readonly isPaused?: (() => boolean) | undefined;
}

export interface RunningJob {
  stop(): Promise<void>;
}

export interface WakeableJob extends RunningJob {
  /** Ends the idle pause, or skips the one that follows the running step. */
  wake(): void;
}

// The longest pause, so that a slow disk cannot stop repair for hours.
const restMsMax = 60_000;
/** Even hourly work is retried this soon, so that a failure and its end show promptly. */
const retryMsMax = 15_000;
const sharedTickMs = 1_000;
const pausedMs = 3_000;
/** Busy steps count as recovery only after this long without a failure: rounds restart. */
const recoveryMs = 60_000;

export function startJob(work: BackgroundWork, options: JobOptions): WakeableJob {
  const stopping = new AbortController();
  const alarm = { controller: new AbortController() };
  const ended = run(work, options, { signal: stopping.signal, alarm });
  return {
    wake: () => alarm.controller.abort(),
    stop: async () => {
      stopping.abort();
      alarm.controller.abort();
      await ended;
    },
  };
}

export interface PeriodicWork extends Pick<JobOptions, 'clock' | 'log' | 'observers' | 'isPoll'> {
  readonly name: string;
  readonly everyMs: number;
  run(signal: AbortSignal): Promise<unknown>;
}

/** Runs until `opened` closes. Failures are logged, and appear in `status` when they last. */
export function repeat(
  { name, everyMs, run, ...options }: PeriodicWork,
  opened: AsyncDisposableStack,
): void {
  if (opened.disposed) return;
  const step = (signal: AbortSignal) => run(signal).then(() => 'idle' as const);
  const job = startJob({ name, step }, { ...options, restRatio: 0, idleMs: everyMs });
  opened.defer(() => job.stop());
}

/** `repeat` for work that may pause longer while the process is idle. */
export function repeatPoll(work: PeriodicWork, opened: AsyncDisposableStack): void {
  repeat({ ...work, isPoll: true }, opened);
}

interface Signals {
  readonly signal: AbortSignal;
  /** Aborted by `wake` and `stop`, and replaced before the next step. */
  readonly alarm: { controller: AbortController };
}

async function run(work: BackgroundWork, options: JobOptions, signals: Signals): Promise<void> {
  const { signal, alarm } = signals;
  const { clock, restRatio } = options;
  const attempts = new Attempts(work, options);
  const idleness = options.isPoll === true ? options.observers.idleness : undefined;
  const wake = () => alarm.controller.abort();
  const name = work.job ?? work.name;
  const job = trackJob(options.observers, { name, subject: options.subject });
  // Other work, such as renewing a lease, is light, and the cloud cannot do without it.
  const pauses = work.progress === undefined ? undefined : options.observers.pauses;
  const step = () => attempts.next(signal);
  const workingMs = () => clock.monotonicMs() - (work.waitedMs?.() ?? 0);
  while (!signal.aborted) {
    if (alarm.controller.signal.aborted) alarm.controller = new AbortController();
    const startedMs = workingMs();
    const isSuspected = pauses?.isPaused(name) === true;
    const isPaused = isSuspected || options.isPaused?.() === true;
    if (isPaused) attempts.end();
    const outcome = isPaused ? 'idle' : await (pauses?.watch(name, step) ?? step());
    const progress = isPaused ? undefined : work.progress?.();
    if (isSuspected) job.report({ done: 0, pausedBecause });
    else if (isPaused) job.close();
    else if (work.progress !== undefined) job.report(progress);
    const workedMs = Math.max(0, workingMs() - startedMs);
    const idleMs = typeof options.idleMs === 'number' ? options.idleMs : options.idleMs();
    const waitMs = isPaused ? pausedMs : idleMs;
    const pauseMs = outcome === 'failed' ? Math.min(idleMs, retryMsMax) : waitMs;
    const usualMs =
      outcome === 'busy' ? Math.min(workedMs * restRatio, restMsMax) : onSharedTick(clock, pauseMs);
    const isResting = outcome === 'idle' && progress === undefined;
    const restMs = isResting ? (idleness?.stretch(usualMs, wake) ?? usualMs) : usualMs;
    try {
      await clock.sleep(restMs, outcome === 'idle' ? alarm.controller.signal : signal);
    } catch (error) {
      if (!isFailure(error, 'closed')) throw error;
    }
    idleness?.forget(wake);
  }
  attempts.end();
  job.close();
}

/** Idle work of all kinds wakes the thread together, since a wake-up costs more than a poll. */
function onSharedTick(clock: Clock, pauseMs: number): number {
  return pauseMs === 0 || pauseMs % sharedTickMs !== 0
    ? pauseMs
    : onGrid(clock, pauseMs, sharedTickMs);
}

/** About `delayMs`, so that it ends together with all other timers of that grid. */
export function onGrid(clock: Clock, delayMs: number, gridMs = delayMs): number {
  const nowMs = clock.monotonicMs();
  return delayMs + Math.round(Math.round(nowMs / gridMs) * gridMs - nowMs);
}

class Attempts {
  private readonly work: BackgroundWork;
  private readonly options: JobOptions;
  private readonly reported: Work;
  private failedMs = Number.NEGATIVE_INFINITY;
  private counted: unknown;
  private logged: { readonly reason: unknown; readonly atMs: number } | undefined;

  constructor(work: BackgroundWork, options: JobOptions) {
    this.work = work;
    this.options = options;
    const { name, remedy, dependsOnProject } = work;
    const { subject } = options;
    this.reported = {
      name,
      ...(subject === undefined ? {} : { subject }),
      ...(remedy === undefined ? {} : { remedy }),
      ...(dependsOnProject === undefined ? {} : { dependsOnProject }),
    };
  }

  async next(signal: AbortSignal): Promise<StepOutcome | 'failed'> {
    const { work, options } = this;
    try {
      const outcome = await work.step(signal);
      this.note(outcome);
      return outcome;
    } catch (error) {
      if (signal.aborted) return 'failed';
      const nowMs = options.clock.monotonicMs();
      const reason = isFailure(error) ? error.code : error;
      // While a cluster lacks its quorum, every job fails at each attempt.
      if (
        this.logged === undefined ||
        reason !== this.logged.reason ||
        nowMs - this.logged.atMs >= recoveryMs
      ) {
        options.log.error({ err: error, worker: work.name }, 'background step failed');
        this.logged = { reason, atMs: nowMs };
      }
      this.failed(error);
      return 'failed';
    }
  }

  end(): void {
    reportSuccess(this.options.observers, this.reported);
  }

  private note(outcome: StepOutcome): void {
    const { clock, observers } = this.options;
    const { lastError } = this.work;
    if (lastError !== undefined) {
      if (lastError !== this.counted) this.failed(lastError);
      this.counted = lastError;
      return;
    }
    const isSteady = outcome === 'busy' && clock.monotonicMs() - this.failedMs >= recoveryMs;
    if (outcome === 'idle' || isSteady) reportSuccess(observers, this.reported);
  }

  private failed(error: unknown): void {
    this.failedMs = this.options.clock.monotonicMs();
    reportFailure(this.options.observers, this.reported, error);
  }
}
