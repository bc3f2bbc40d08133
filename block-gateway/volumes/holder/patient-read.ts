/** A member's read waits out a partition, like a write: an error would reach the guest. */
import type { Clock } from '#common';
import { isBusyOrUnreachable } from '../open-volumes.ts';
import type { NbdWriter } from './held-volume.ts';
import type { WriterPolicy } from './router.ts';

interface Reading {
  readonly writer: NbdWriter;
  readonly policy: Pick<WriterPolicy, 'mayReadNow'>;
  readonly clock: Clock;
}

const readRetryMs = 500;

export async function readPatiently(
  { writer, policy, clock }: Reading,
  read: () => Promise<void>,
): Promise<void> {
  const { lease } = writer.volume;
  for (;;) {
    if (!policy.mayReadNow(writer)) await lease.confirm();
    try {
      return await read();
    } catch (error) {
      if (!isBusyOrUnreachable(error)) {
        // A new holder may have deleted the segment. `verify` then disconnects the client first.
        await lease.verify();
        throw error;
      }
    }
    await clock.sleep(readRetryMs);
    writer.gone.throwIfAborted();
  }
}
