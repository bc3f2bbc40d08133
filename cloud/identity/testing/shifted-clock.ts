/** The system's clock, with a wall time that a test moves on. */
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
