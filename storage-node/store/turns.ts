/** Serializes the background work of a process's devices under one time budget. A turn includes the pause after its work, which the caller does not await. */
import { type Clock, isFailure, type Metrics } from '#common';

export interface Turn<T> {
  readonly clock: Clock;
  /** Milliseconds of rest per millisecond of work; none after a failure. */
  readonly restRatio: (result: T) => number;
  /** Ends waiting and resting. */
  readonly signal: AbortSignal;
}

/** A disk that hangs does not keep the others from theirs for longer. */
const waitMsMax = 5_000;
const restMsMax = 60_000;
/** From so many requests a second on, a process has better things to do. */
const servingRate = 100;

export class Turns {
  /** Whether clients were served between the last two turns. */
  isServing = false;
  private last: Promise<void> = Promise.resolve();
  private requests = 0;
  private countedMs = 0;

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
    const startedMs = turn.clock.monotonicMs();
    this.count(startedMs);
    let restMs = 0;
    try {
      const result = await work();
      restMs = (turn.clock.monotonicMs() - startedMs) * turn.restRatio(result);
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

export function turnsOf(metrics: Metrics): Turns {
  let turns = ofProcess.get(metrics);
  if (turns === undefined) {
    turns = new Turns();
    ofProcess.set(metrics, turns);
  }
  return turns;
}
