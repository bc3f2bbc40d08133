/** Bounds a wait for the other plane, which may be frozen. */
import type { Clock } from '#common';

/** Whether `work` has resolved or rejected within `limitMs`. It goes on either way. */
export function endsWithin(
  clock: Clock,
  limitMs: number,
  work: Promise<unknown>,
): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(limitMs, () => resolve(false));
    const ended = () => {
      timer.cancel();
      resolve(true);
    };
    work.then(ended, ended);
  });
}
