/**
 * Limits the guessing of passcodes, whether or not lockout is on: six digits would fall within an
 * hour. After five wrong passcodes in a row, each further wrong passcode doubles a pause of up to
 * an hour.
 */
import type { Clock } from '#common';

const freeGuesses = 5;
const firstPauseMs = 15_000;
const pauseMsMax = 3_600_000;

export class PasscodeGuesses {
  private readonly clock: Clock;
  private readonly counts = new Map<string, { count: number; notBeforeMs: number }>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Counts a guess as wrong until `forget`. False during a pause. */
  admit(guesser: string): boolean {
    const nowMs = this.clock.monotonicMs();
    const entry = this.counts.getOrInsert(guesser, { count: 0, notBeforeMs: nowMs });
    if (nowMs < entry.notBeforeMs) return false;
    const excess = ++entry.count - freeGuesses;
    if (excess >= 0) entry.notBeforeMs = nowMs + Math.min(pauseMsMax, firstPauseMs * 2 ** excess);
    return true;
  }

  forget(guesser: string): void {
    this.counts.delete(guesser);
  }
}
