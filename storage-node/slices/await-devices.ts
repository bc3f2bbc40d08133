/** Limits how long startup waits for devices. The rest continue to open in the background. */
import type { Clock, Timer } from '#common';

export interface AwaitedDevices {
  readonly failures: readonly unknown[];
  readonly pending: number;
}

/** Once a quorum of devices serves, startup continues if no other opens for this long. */
export const stragglerMs = 5000;
/** Within the timeouts of `up` and systemd, so that `status` can show the progress. */
export const quorumWaitMs = 60_000;

/** `absentMax`: how many devices may be missing from a quorum. */
export function awaitDevices(
  attempts: readonly Promise<void>[],
  { clock, absentMax }: { readonly clock: Clock; readonly absentMax: number },
): Promise<AwaitedDevices> {
  const { promise, resolve } = Promise.withResolvers<AwaitedDevices>();
  const failures: unknown[] = [];
  let pending = attempts.length;
  let isOver = false;
  let straggling: Timer | undefined;
  const end = () => {
    isOver = true;
    limit.cancel();
    straggling?.cancel();
    resolve({ failures: [...failures], pending });
  };
  const limit = clock.after(quorumWaitMs, end);
  const settled = () => {
    if (isOver) return;
    straggling?.cancel();
    if (--pending === 0) end();
    else if (pending + failures.length <= absentMax) straggling = clock.after(stragglerMs, end);
  };
  for (const attempt of attempts)
    void attempt.then(settled, (error: unknown) => {
      failures.push(error);
      settled();
    });
  if (pending === 0) end();
  return promise;
}
