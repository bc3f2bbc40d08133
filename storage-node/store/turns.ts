/**
 * Serializes the background work of the stores that a thread has on one disk. A turn includes the pause after its work, which the caller does not await.
 * Disks work side by side, and share only the thread's time.
 */
import { type Clock, isFailure, type Metrics } from '#common';

export interface Turn<T> {
  readonly clock: Clock;
  /** Milliseconds of rest per millisecond of work; none after a failure. */
  readonly restRatio: (result: T) => number;
  /** Ends waiting and resting. */
  readonly signal: AbortSignal;
}

/** What the disks of a thread share. */
export interface ThreadTime {
  /** The time in which the thread was not idle. */
  readonly busyMs: () => number;
  /** No turn starts earlier. */
  notBeforeMs: number;
}

/** A store that hangs does not keep the others from their turns for longer. */
const waitMsMax = 5_000;
const restMsMax = 60_000;
const threadMsMax = 10;
/** From so many requests a second on, a process has better things to do. */
const servingRate = 100;

export class Turns {
  /** Whether clients were served between the last two turns. */
  isServing = false;
  private last: Promise<void> = Promise.resolve();
  private requests = 0;
  private countedMs = 0;
  private readonly thread: ThreadTime;

  constructor(thread: ThreadTime = { busyMs: () => 0, notBeforeMs: 0 }) {
    this.thread = thread;
  }

  /** To be told of each request of a client. */
  served(): void {
    this.requests += 1;
  }

  async take<T>(work: () => Promise<T>, turn: Turn<T>): Promise<T> {
    const before = this.last;
    let end = () => {};
    this.last = new Promise((resolve) => {
      end = resolve;
    });
    await waitFor(before, turn);
    const { thread } = this;
    const earlyMs = thread.notBeforeMs - turn.clock.monotonicMs();
    if (earlyMs >= 1) await rest(earlyMs, turn);
    const startedMs = turn.clock.monotonicMs();
    const busyMs = thread.busyMs();
    this.count(startedMs);
    let restMs = 0;
    try {
      const result = await work();
      const [endedMs, restRatio] = [turn.clock.monotonicMs(), turn.restRatio(result)];
      restMs = (endedMs - startedMs) * restRatio;
      // A long step has mostly waited for its disk, while the thread served others.
      const workedMs = Math.min(thread.busyMs() - busyMs, threadMsMax);
      if (workedMs * restRatio > 0)
        thread.notBeforeMs = Math.max(thread.notBeforeMs, endedMs) + workedMs * restRatio;
      return result;
    } finally {
      void rest(restMs, turn).finally(end);
    }
  }

  private count(nowMs: number): void {
    this.isServing = this.requests * 1000 > (nowMs - this.countedMs) * servingRate;
    this.requests = 0;
    this.countedMs = nowMs;
  }
}

function waitFor(before: Promise<void>, { clock, signal }: Pick<Turn<never>, 'clock' | 'signal'>) {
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

async function rest(ms: number, { clock, signal }: Pick<Turn<never>, 'clock' | 'signal'>) {
  if (ms < 1) return;
  try {
    await clock.sleep(Math.min(ms, restMsMax), signal);
  } catch (error) {
    if (!isFailure(error, 'closed')) throw error;
  }
}

// As with their gauges, what devices have in common goes by the metrics of their process.
const ofProcess = new WeakMap<Metrics, Turns>();

/** For stores whose disk is not known. */
export function turnsOf(metrics: Metrics): Turns {
  let turns = ofProcess.get(metrics);
  if (turns === undefined) {
    turns = new Turns();
    ofProcess.set(metrics, turns);
  }
  return turns;
}
