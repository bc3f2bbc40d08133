/** The waits of a failover, which fail with what they were waiting for. */
import { Failure, pollUntil, systemClock } from '#common';

/** Polls until `pending` returns nothing, or fails with what it returned last. */
export async function waitFor(
  pending: () => Promise<string | undefined>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<void> {
  let reason: string | undefined;
  const polling = { clock: systemClock, everyMs: 250, limitMs: timeoutMs, signal };
  await pollUntil(polling, async () => {
    reason = await pending();
    return reason === undefined;
  });
  if (reason === undefined) return;
  const message = `Gave up after ${timeoutMs / 1000} s: ${reason}. Check pileus status and the log folder`;
  throw new Failure('busy', 'failover-timeout', message);
}
