/** When the background check runs: soon after a possible cause of damage, and otherwise rarely. */
import { type Clock, farAheadUs } from '#common';
import type { Ledger } from './ledger.ts';

const dayMs = 86_400_000;
const cheapMs = 60_000;
/**
 * The pause between checks. It doubles after each check that finds nothing new, as when reads of
 * known losses fail.
 */
const gapMsMin = 5_000;
const gapMsMax = 600_000;
const recheckMsMin = 3_000;
const recheckRestRatio = 20;
/** Longer than a member takes to become the coordinator again after a restart. */
const standByMsMax = 120_000;

export class Pace {
  private readonly clock: Clock;
  private endedMs: number;
  private gapMs = gapMsMin;
  private hasNews = true;
  private recheckAtMs = 0;
  private ledMs: number;

  static isCheap(last: Ledger['last']): boolean {
    return last === undefined || last.workMs < cheapMs;
  }

  constructor(clock: Clock) {
    this.clock = clock;
    this.endedMs = clock.monotonicMs();
    this.ledMs = this.endedMs;
  }

  isDue({ last, causes }: Ledger): boolean {
    const restedMs = this.clock.monotonicMs() - this.endedMs;
    if (last === undefined || last.causes < causes) return restedMs >= this.gapMs;
    const ageUs = this.clock.nowUs() - last.endedUs;
    return ageUs < -farAheadUs || ageUs / 1000 >= (Pace.isCheap(last) ? dayMs : 7 * dayMs);
  }

  hurry(): void {
    this.gapMs = 0;
    this.hasNews = true;
  }

  noteNews(): void {
    this.gapMs = Math.min(this.gapMs, gapMsMin);
    this.hasNews = true;
  }

  noteEnd(): void {
    const nowMs = this.clock.monotonicMs();
    this.gapMs = this.hasNews ? gapMsMin : Math.min(gapMsMax, 2 * this.gapMs);
    this.hasNews = false;
    this.endedMs = nowMs;
  }

  async whenRecheckIsDue(recheck: () => Promise<void>): Promise<void> {
    const startedMs = this.clock.monotonicMs();
    if (startedMs < this.recheckAtMs) return;
    await recheck();
    const nowMs = this.clock.monotonicMs();
    const restMs = Math.min(gapMsMax, recheckRestRatio * (nowMs - startedMs));
    this.recheckAtMs = nowMs + Math.max(recheckMsMin, restMs);
  }

  noteLeading(): void {
    this.ledMs = this.clock.monotonicMs();
  }

  hasStoodByLong(): boolean {
    return this.clock.monotonicMs() - this.ledMs > standByMsMax;
  }
}
