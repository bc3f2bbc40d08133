/**
 * Long loops of requests, such as those of listings, run in one time quantum for each turn of the
 * event loop, however many there are. A write needs several turns, so its latency depends on their
 * length.
 *
 * The quantum grows with the time that other work took since the last quantum, so that the loops
 * keep a share of a busy thread. They run in order of arrival: interleaved loops would all end
 * late, and hold their items until then.
 */
import type { Clock } from '../clock.ts';

/** The number of items between two readings of the clock. */
export const stepItems = 64;
/** A loop that ends within this time never waits. */
const freeMs = 0.1;
/** A loop over this few items never waits either, since the wait would be longer than the loop. */
const freeItemsMax = 4 * stepItems;
const quantumMsMin = 0.25;
const quantumMsMax = 5;
const quantumShare = 0.05;

/** Does one step, and returns whether more follow. */
type Step = () => boolean;

class LongLoops {
  private readonly clock: Clock;
  private readonly waiting: Step[] = [];
  private pausedMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(step: Step): void {
    if (this.waiting.push(step) === 1) this.pause();
  }

  private pause(): void {
    this.pausedMs = this.clock.monotonicMs();
    setImmediate(() => this.run());
  }

  private run(): void {
    const { clock, waiting } = this;
    const startMs = clock.monotonicMs();
    const earnedMs = quantumShare * (startMs - this.pausedMs);
    const endMs = startMs + Math.min(quantumMsMax, Math.max(quantumMsMin, earnedMs));
    while (waiting.length > 0 && clock.monotonicMs() < endMs)
      if (waiting[0]?.() !== true) waiting.shift();
    if (waiting.length > 0) this.pause();
  }
}

const loopsByClock = new WeakMap<Clock, LongLoops>();

/** Calls `step` until it returns false. On a virtual clock it never waits. */
export async function runLongLoop(clock: Clock, step: Step): Promise<void> {
  const endMs = clock.monotonicMs() + freeMs;
  do if (!step()) return;
  while (clock.monotonicMs() < endMs);
  const loops = loopsByClock.getOrInsertComputed(clock, () => new LongLoops(clock));
  await new Promise<void>((resolve, reject) => {
    loops.add(() => {
      try {
        if (step()) return true;
        resolve();
      } catch (error) {
        reject(error);
      }
      return false;
    });
  });
}

export async function visitInLongLoop<T>(
  clock: Clock,
  items: readonly T[],
  visit: (some: readonly T[]) => void,
): Promise<void> {
  if (items.length <= freeItemsMax) return items.length === 0 ? undefined : visit(items);
  let at = 0;
  await runLongLoop(clock, () => {
    if (at < items.length) visit(items.slice(at, at + stepItems));
    at += stepItems;
    return at < items.length;
  });
}
