/** Compares stored times with the clock. They may be in the future, after a clock was corrected. */
import type { Clock } from '../clock.ts';

/** The clock skew between two processes that stored times tolerate. */
export const toleratedSkewUs = 300_000_000;
/** A time that is further ahead than this is a wrong date, and must not spread. */
export const farAheadUs = 3 * 3_600_000_000;
const unconfirmedWaitMsMax = 60_000;

/** Whether a record of something that has happened can only come from a clock that was ahead. */
export function isInFuture(clock: Clock, atUs: number): boolean {
  return atUs > clock.latestUs() + toleratedSkewUs;
}

/**
 * For cooldowns, lockouts and claims that are harmless to end early. A jump in either direction
 * ends the period, so it never lasts until a wrong date.
 */
export function isRecent(clock: Clock, atUs: number, periodUs: number): boolean {
  return Math.abs(clock.latestUs() - atUs) < periodUs;
}

/** How long to wait before asking again whether `atUs` has certainly passed; 0 once it has. */
export function waitMsUntil(clock: Clock, atUs: number): number {
  const leftMs = Math.max(0, Math.ceil((atUs - clock.earliestUs()) / 1000));
  // A confirmation can advance `earliestUs` by any amount.
  return clock.isConfirmed() ? leftMs : Math.min(leftMs, unconfirmedWaitMsMax);
}
