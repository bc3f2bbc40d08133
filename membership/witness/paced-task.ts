/**
 * Work that runs when asked, one run at a time with a pause after each. While idle, the task has no
 * timer.
 */
import type { Clock, Timer } from '#common';

export class PacedTask {
  private readonly clock: Clock;
  private readonly work: () => Promise<number>;
  private timer: Timer | undefined;
  private running: Promise<void> | undefined;
  private notBeforeMs = 0;
  private isAsked = false;
  private isClosed = false;

  /** `work` does not fail, and returns the pause that follows it. */
  constructor(clock: Clock, work: () => Promise<number>) {
    this.clock = clock;
    this.work = work;
  }

  ask(): void {
    this.isAsked = true;
    if (this.isClosed || this.timer !== undefined || this.running !== undefined) return;
    const waitMs = Math.max(0, this.notBeforeMs - this.clock.monotonicMs());
    this.timer = this.clock.after(waitMs, () => {
      this.timer = undefined;
      this.isAsked = false;
      this.running = this.work().then((pauseMs) => {
        this.notBeforeMs = this.clock.monotonicMs() + pauseMs;
        this.running = undefined;
        if (this.isAsked) this.ask();
      });
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.running;
  }
}
