/**
 * Whether anything is happening in a process. Most background work polls, and in an idle process
 * those polls are all that it costs. After a minute without activity they run together, twice a
 * minute, until the next request or event.
 *
 * No guarantee may depend on the pace of a poll that is slowed.
 */
import type { Clock } from '../clock.ts';

const idleAfterMs = 60_000;
export const idlePollMs = 30_000;
export const restingTickMs = 1_000;
/** A timer may fire a little early. */
const restingTickMsMin = 100;

export class Idleness {
  private readonly clock: Clock;
  private readonly sleepers = new Set<() => void>();
  /** A request only sets this, so that it need not read the clock. */
  private isNoted = false;
  private ownMs: number;
  private heardMs: number;

  constructor(clock: Clock) {
    this.clock = clock;
    this.ownMs = clock.monotonicMs();
    this.heardMs = this.ownMs;
  }

  /** The time since the last activity in this process, as far as a poll has seen it. */
  get quietMs(): number {
    const nowMs = this.clock.monotonicMs();
    if (this.isNoted) [this.ownMs, this.isNoted] = [nowMs, false];
    return nowMs - this.ownMs;
  }

  get isIdle(): boolean {
    return Math.min(this.quietMs, this.clock.monotonicMs() - this.heardMs) >= idleAfterMs;
  }

  note(): void {
    this.isNoted = true;
    if (this.sleepers.size > 0) this.wakeAll();
  }

  /** For the activity of another member, which must not be reported back to it. */
  noteElsewhere(): void {
    this.heardMs = this.clock.monotonicMs();
    this.wakeAll();
  }

  /** The pause of a poll. If it is longer than asked for, the next activity calls `wake`. */
  stretch(pauseMs: number, wake: () => void): number {
    if (!this.isIdle || pauseMs >= idlePollMs) return pauseMs;
    const nowMs = this.clock.monotonicMs();
    this.sleepers.add(wake);
    return Math.ceil((nowMs + pauseMs) / idlePollMs) * idlePollMs - nowMs;
  }

  forget(wake: () => void): void {
    this.sleepers.delete(wake);
  }

  private wakeAll(): void {
    const sleepers = [...this.sleepers];
    this.sleepers.clear();
    for (const wake of sleepers) wake();
  }
}

/**
 * The pause of a check that must go on in an idle cluster. It ends at a full second of the wall
 * clock, so that each member wakes once for its own checks and for the others' heartbeats.
 */
export function untilRestingTick(clock: Clock): number {
  const leftMs = restingTickMs - (Math.floor(clock.nowUs() / 1000) % restingTickMs);
  return leftMs < restingTickMsMin ? leftMs + restingTickMs : leftMs;
}
