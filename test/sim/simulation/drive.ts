/** Advances virtual time. */
import type { VirtualClock } from '#common';

const stepsPerTurn = 8;

/** Runs until the promise settles or an unexpected error is recorded. */
export async function drive<T>(
  time: VirtualClock,
  network: { readonly failure: unknown },
  promise: Promise<T>,
): Promise<T> {
  let isDone = false;
  const mark = () => {
    isDone = true;
  };
  promise.then(mark, mark);
  for (let steps = 0; ; steps++) {
    // A tick drains promises at a tenth of the cost of a full event loop iteration.
    const isTurn = steps % stepsPerTurn === 0;
    await new Promise<void>((resolve) => {
      if (isTurn) setImmediate(resolve);
      else process.nextTick(resolve);
    });
    if (network.failure !== undefined) throw network.failure;
    if (isDone) return promise;
    if (time.step()) continue;
    if (isTurn) throw new Error('nothing is left that could happen');
    steps = -1;
  }
}

/** Passes `work` a `drive` that ends the run at the first violation. */
export async function driveUntilViolation(
  parts: { time: VirtualClock; network: { readonly failure: unknown }; violations: string[] },
  work: (drive: <T>(promise: Promise<T>) => Promise<T>) => Promise<void>,
): Promise<void> {
  const stop = new Error('a guarantee was violated');
  const until = {
    get failure() {
      return parts.network.failure ?? (parts.violations.length > 0 ? stop : undefined);
    },
  };
  try {
    await work((promise) => drive(parts.time, until, promise));
  } catch (error) {
    if (error !== stop) throw error;
  }
}
