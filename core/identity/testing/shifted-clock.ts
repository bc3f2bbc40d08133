/** The system clock, with a wall time that a test can advance. */
import { type Clock, systemClock } from '#common';

export function shiftedClock(): Clock & { skip(seconds: number): void } {
  let shiftUs = 0;
  return {
    ...systemClock,
    nowUs: () => systemClock.nowUs() + shiftUs,
    skip: (seconds) => {
      shiftUs += seconds * 1e6;
    },
  };
}
