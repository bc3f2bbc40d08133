/** Wall time for decisions to delete old data, which a clock that jumps forward must not hasten. */
import type { Clock } from '../clock.ts';

/**
 * Returns a source of microseconds since 1970 that is never ahead of the wall clock and at most
 * twice as fast as real time. It follows a jump back at once, and catches up with a jump forward
 * gradually. It trusts the wall clock as it is when this is called.
 */
export function steadyTime(clock: Pick<Clock, 'nowUs' | 'monotonicMs'>): () => number {
  let lastUs = clock.nowUs();
  let lastMs = clock.monotonicMs();
  return () => {
    const nowMs = clock.monotonicMs();
    lastUs = Math.min(clock.nowUs(), lastUs + Math.floor((nowMs - lastMs) * 2_000));
    lastMs = nowMs;
    return lastUs;
  };
}
