/**
 * Knows which jobs are in the middle of a step, so that the next process can tell what ran when
 * this one died, and holds back the jobs that are suspected of causing the crash.
 */
import type { Clock, Timer } from '../clock.ts';
import { Failure } from '../failure.ts';

export interface JobPausesParts {
  readonly clock: Clock;
  isPaused(job: string): boolean;
  /** Called soon after the working jobs have changed. */
  record(working: readonly string[]): void;
}

/** A step that finds no work ends sooner, so an idle process records nothing. */
const recordAfterMs = 200;

export const pausedBecause = 'the process has died repeatedly while it ran';

export class JobPauses {
  private readonly parts: JobPausesParts;
  private readonly steps = new Map<string, number>();
  private recorded = '';
  private timer: Timer | undefined;

  constructor(parts: JobPausesParts) {
    this.parts = parts;
  }

  get working(): string[] {
    return [...this.steps.keys()].sort();
  }

  isPaused(job: string): boolean {
    return this.parts.isPaused(job);
  }

  /** Runs a step of the job, or fails `busy` if the job is paused. */
  async watch<T>(job: string, step: () => Promise<T>): Promise<T> {
    if (this.isPaused(job)) {
      const message = `The job '${job}' is paused, because ${pausedBecause}. See pileus status`;
      throw new Failure('busy', 'too-many-waiting', message);
    }
    this.count(job, 1);
    try {
      return await step();
    } finally {
      this.count(job, -1);
    }
  }

  private count(job: string, change: number): void {
    const steps = (this.steps.get(job) ?? 0) + change;
    if (steps === 0) this.steps.delete(job);
    else this.steps.set(job, steps);
    if (this.working.join() !== this.recorded)
      this.timer ??= this.parts.clock.after(recordAfterMs, () => this.record());
    else {
      this.timer?.cancel();
      this.timer = undefined;
    }
  }

  private record(): void {
    const { working } = this;
    this.timer = undefined;
    this.recorded = working.join();
    this.parts.record(working);
  }
}
