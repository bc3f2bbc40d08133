/**
 * Serializes the background work of a thread's stores on one disk. A step includes the pause after
 * its work, which the caller does not await. Different disks share only the thread's time.
 */
import { type Clock, isFailure, type Metrics } from '#common';

export interface PacedStep<T> {
  readonly clock: Clock;
  /** The pause as a multiple of the working time. A failed step has no pause. */
  readonly restRatio: (result: T) => number;
  readonly signal: AbortSignal;
}

export interface ThreadTime {
  readonly busyMs: () => number;
  notBeforeMs: number;
}

/** The longest that a hung store can delay the others. */
const waitMsMax = 5_000;
const restMsMax = 60_000;
const threadMsMax = 10;
/** Requests per second from which the stores count as under client load. */
const servingRate = 100;

export class BackgroundPacer {
  /** Whether there was client load between the last two steps. */
  isServing = false;
  private last: Promise<void> = Promise.resolve();
  private requests = 0;
  private countedMs = 0;
  private readonly thread: ThreadTime;

  constructor(thread: ThreadTime = { busyMs: () => 0, notBeforeMs: 0 }) {
    this.thread = thread;
  }

  served(): void {
    this.requests += 1;
  }

  async take<T>(work: () => Promise<T>, step: PacedStep<T>): Promise<T> {
    const before = this.last;
    let end = () => {};
    this.last = new Promise((resolve) => {
      end = resolve;
    });
    await waitFor(before, step);
    const { thread } = this;
    const earlyMs = thread.notBeforeMs - step.clock.monotonicMs();
    if (earlyMs >= 1) await rest(earlyMs, step);
    const startedMs = step.clock.monotonicMs();
    const busyMs = thread.busyMs();
    this.count(startedMs);
    let restMs = 0;
    try {
      const result = await work();
      const [endedMs, restRatio] = [step.clock.monotonicMs(), step.restRatio(result)];
      restMs = (endedMs - startedMs) * restRatio;
      // A long step has mostly waited for its disk, while the thread served other requests.
      const workedMs = Math.min(thread.busyMs() - busyMs, threadMsMax);
      if (workedMs * restRatio > 0)
        thread.notBeforeMs = Math.max(thread.notBeforeMs, endedMs) + workedMs * restRatio;
      return result;
    } finally {
      void rest(restMs, step).finally(end);
    }
  }

  private count(nowMs: number): void {
    this.isServing = this.requests * 1000 > (nowMs - this.countedMs) * servingRate;
    this.requests = 0;
    this.countedMs = nowMs;
  }
}

function waitFor(
  before: Promise<void>,
  { clock, signal }: Pick<PacedStep<never>, 'clock' | 'signal'>,
) {
  return new Promise<void>((resolve) => {
    const go = () => {
      late.cancel();
      signal.removeEventListener('abort', go);
      resolve();
    };
    const late = clock.after(waitMsMax, go);
    signal.addEventListener('abort', go);
    void before.then(go);
  });
}

async function rest(ms: number, { clock, signal }: Pick<PacedStep<never>, 'clock' | 'signal'>) {
  if (ms < 1) return;
  try {
    await clock.sleep(Math.min(ms, restMsMax), signal);
  } catch (error) {
    if (!isFailure(error, 'closed')) throw error;
  }
}

// Keyed by the metrics registry, which identifies a process, also in simulations.
const ofProcess = new WeakMap<Metrics, BackgroundPacer>();

/** The pacer of the stores whose disk is not known. */
export function backgroundPacerOf(metrics: Metrics): BackgroundPacer {
  let pacer = ofProcess.get(metrics);
  if (pacer === undefined) {
    pacer = new BackgroundPacer();
    ofProcess.set(metrics, pacer);
  }
  return pacer;
}
