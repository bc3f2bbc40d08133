/**
 * A leaky bucket. What is spent raises its level, which falls at the rate. The caller decides
 * whether to wait, to refuse or to go into debt.
 */
import type { Clock } from '../clock.ts';

/** Timers are coarse, so `take` carries a shorter wait over to its next call. */
const sleepMsMin = 5;

export class RateLimiter {
  private readonly clock: Clock;
  private perSecond: number;
  private burst: number;
  private level = 0;
  private drainedMs: number;

  /** `perSecond` may be infinite. `burst` can be spent at once. */
  constructor(clock: Clock, perSecond: number, burst = 0) {
    this.clock = clock;
    this.perSecond = perSecond;
    this.burst = burst;
    this.drainedMs = clock.monotonicMs();
  }

  /** The time until `amount` more fits into the burst. */
  waitMs(amount = 0): number {
    this.drain();
    return (1000 * Math.max(0, this.level + amount - this.burst)) / this.perSecond;
  }

  /** Never waits. A negative amount is a refund. */
  spend(amount: number): void {
    this.drain();
    this.level = Math.max(0, this.level + amount);
  }

  /** Spends `amount`, and waits until the earlier amounts fit. */
  async take(amount: number, signal: AbortSignal): Promise<void> {
    const waitMs = this.waitMs();
    this.spend(amount);
    if (waitMs > sleepMsMin) await this.clock.sleep(waitMs, signal);
  }

  /**
   * A lower rate keeps the time of the backlog, or the amounts that the old rate allowed would
   * block the limiter.
   */
  setRate(perSecond: number, burst = 0): void {
    this.drain();
    if (perSecond < this.perSecond) this.level *= perSecond / this.perSecond;
    this.perSecond = perSecond;
    this.burst = burst;
  }

  private drain(): void {
    const nowMs = this.clock.monotonicMs();
    const drained = (this.perSecond * (nowMs - this.drainedMs)) / 1000;
    this.level = Number.isFinite(this.perSecond) ? Math.max(0, this.level - drained) : 0;
    this.drainedMs = nowMs;
  }
}
