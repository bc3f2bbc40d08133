/** A simulated process's clock. Its timers wait during a pause, and stop at its death. */

import type { Clock, Timer, VirtualClock } from '#common';
import { CheckedTime, trustingTimeline } from '#common/time/timeline';

/** A delay below floating-point resolution would never advance the time. */
const shortestMs = 0.001;

export interface ClockError {
  /** An offset that the process does not notice. */
  us: number;
  /** A further offset, which it notices as a single machine does (`clock-jumps.ts`). */
  jumpUs?: number;
}

export class HostClock implements Clock {
  /** The wall clock's offset. Changing it makes the clock jump. */
  readonly skew: ClockError;
  isAlive = true;
  private readonly time: VirtualClock;
  private readonly checked: CheckedTime;
  /** The callbacks that became due during a pause. */
  private waiting: (() => void)[] | undefined;

  constructor(time: VirtualClock, skew: ClockError) {
    this.time = time;
    this.skew = skew;
    this.checked = new CheckedTime({
      wallUs: () => time.nowUs() + skew.us + (skew.jumpUs ?? 0),
      monotonicUs: () => time.nowUs() + skew.us,
    });
    this.checked.timeline = { ...trustingTimeline, toleranceUs: 10_000_000 };
  }

  /** Runs a callback in the process: now, after its pause, or never if it is dead. */
  run(what: () => void): void {
    if (!this.isAlive) return;
    if (this.waiting === undefined) what();
    else this.waiting.push(what);
  }

  /** Pauses the process, as a debugger or heavy swapping would. */
  stall(): void {
    this.waiting ??= [];
  }

  wake(): void {
    const late = this.waiting ?? [];
    this.waiting = undefined;
    // Separate timers let each callback's promises settle before the next one runs.
    for (const what of late) this.time.after(0, () => this.run(what));
  }

  nowUs(): number {
    return this.checked.nowUs();
  }

  earliestUs(): number {
    return this.checked.earliestUs();
  }

  latestUs(): number {
    return this.checked.latestUs();
  }

  isConfirmed(): boolean {
    return this.checked.isConfirmed();
  }

  monotonicMs(): number {
    return this.time.monotonicMs();
  }

  after(delayMs: number, run: () => void): Timer {
    let isCancelled = false;
    const ring = () => {
      if (!isCancelled) run();
    };
    const inMs = delayMs > 0 ? Math.max(delayMs, shortestMs) : delayMs;
    const timer = this.time.after(inMs, () => this.run(ring));
    return {
      cancel: () => {
        // The timer may have fired already during a pause.
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  /** Never resolves if the process dies. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.time.sleep(delayMs, signal).then(
        () => this.run(resolve),
        (error: unknown) => this.run(() => reject(error)),
      );
    });
  }
}
