/**
 * The timeout of a call to a device of this process, whose store may be in another thread. A stall
 * of that thread delays all local replicas alike, and says nothing about their disks. The timeout
 * therefore runs in steps, and stands still between them until every thread has answered.
 * Scans wait in a queue, so for them a step with a saturated thread does not count either.
 */
import type { Deadline, TimerWheel } from '../timer-wheel.ts';

/**
 * Resolves when every thread of the process has completed a turn of its event loop. True if any
 * thread is saturated.
 */
export type PingWorkers = () => Promise<boolean>;

export interface LocalTimeoutParts {
  readonly wheel: TimerWheel;
  readonly pingWorkers: PingWorkers;
  readonly expire: () => void;
  readonly isQueued: boolean;
}

/** Most calls end within the first step, and cause no ping. */
const stepMs = 2000;
/** A thread that stays silent or saturated for this long ends the call. */
export const stallMsMax = 60_000;

export class LocalTimeout {
  private readonly parts: LocalTimeoutParts;
  private deadline: Deadline;
  private excusedMs = 0;

  constructor(parts: LocalTimeoutParts, timeoutMs: number) {
    this.parts = parts;
    this.deadline = this.run(timeoutMs);
  }

  /** True if the timeout had neither passed nor been cancelled. */
  cancel(): boolean {
    return this.deadline.cancel();
  }

  private run(leftMs: number): Deadline {
    const { wheel, expire } = this.parts;
    if (leftMs <= stepMs) return wheel.add(leftMs, expire);
    return wheel.add(stepMs, () => this.pause(leftMs - stepMs));
  }

  private pause(leftMs: number): void {
    const { wheel, pingWorkers, expire, isQueued } = this.parts;
    this.deadline = wheel.add(stallMsMax, expire);
    const resume = (isSaturated: boolean) => {
      if (!this.deadline.cancel()) return;
      const excusedMs = isSaturated && isQueued && this.excusedMs < stallMsMax ? stepMs : 0;
      this.excusedMs += excusedMs;
      this.deadline = this.run(leftMs + excusedMs);
    };
    // A thread that is starting refuses the ping, which is an answer too.
    pingWorkers().then(resume, () => resume(false));
  }
}
