/** Waits for one step of a failover, and names that step in the timeout error. */
import { Failure, type Polling, pollUntil } from '#common';

export const pollEveryMs = 250;

/** Polls until `pending` returns undefined. At the limit, fails with its last result. */
export async function waitFor(
  polling: Omit<Polling, 'everyMs'>,
  pending: () => Promise<string | undefined>,
): Promise<void> {
  let reason: string | undefined;
  await pollUntil({ ...polling, everyMs: pollEveryMs }, async () => {
    reason = await pending();
    return reason === undefined;
  });
  if (reason === undefined) return;
  const message = `Gave up after ${polling.limitMs / 1000} s: ${reason}. Check pileus status and the log folder`;
  throw new Failure('busy', 'failover-timeout', message);
}
