/** A snapshot, clone or backup of a share must have the files that clients have not synced. */
import { type Clock, Failure, isFailure, unlessLate } from '#common';

export interface ShareCache {
  /** Writes a machine's cached changes of the share to its volume. */
  flush(id: string): Promise<void>;
}

/** Less than the callers' own limits. A late flush continues, so a retry has less to wait for. */
const flushMs = 45_000;

/** Fails with `busy`, which operations and backups retry. */
export async function flushForCopy(id: string, caches: readonly ShareCache[], clock: Clock) {
  const refusal = (why: string, cause?: Failure) => {
    const message = `The share of volume ${id} has changes that are not yet stored, because ${why}. Try again, or see pileus status`;
    return new Failure('busy', 'share-not-flushed', message, { cause });
  };
  const flushing = Promise.all(caches.map((one) => one.flush(id))).catch((error: unknown) => {
    throw isFailure(error) && error.kind !== 'bug' ? refusal('its flush failed', error) : error;
  });
  if ((await unlessLate(clock, flushMs, flushing)) === undefined)
    throw refusal(`its flush takes more than ${flushMs / 1000} s`);
}
