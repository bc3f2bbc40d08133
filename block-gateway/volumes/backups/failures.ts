/** The errors of backups. */
import { Failure, isFailure } from '#common';

export function missingObject(object: string, cause?: unknown): Failure {
  const message = `An object of the backup was deleted from its container: ${object}. Use another backup`;
  return new Failure('missing', 'backup-missing', message, {
    facts: { object },
    cause,
    worded: true,
  });
}

export function damagedObject(object: string, cause?: unknown): Failure {
  const message = `The backup's object ${object} is corrupt. Use another backup`;
  return new Failure('corrupt', 'backup-damaged', message, {
    facts: { object },
    cause,
    worded: true,
  });
}

/** Whether the backup is at fault, as opposed to its store, its key or the volume. */
export const isDamage = (error: unknown): error is Failure =>
  isFailure(error) &&
  ['missing', 'corrupt'].includes(error.kind) &&
  error.code.startsWith('backup-');

/** Returns the damage that `reading` meets, instead of throwing it. */
export async function orDamage<T>(reading: Promise<T>): Promise<T | Failure> {
  try {
    return await reading;
  } catch (error) {
    if (isDamage(error)) return error;
    throw error;
  }
}

/** Undefined after a failure with one of the codes. */
export async function unlessFailing<T>(
  work: Promise<T>,
  ...codes: string[]
): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (isFailure(error) && codes.includes(error.code)) return undefined;
    throw error;
  }
}

/** Undefined if the key may not list. Cinder's targets did not need that right up to 0.5.0. */
export async function unlessDenied<T>(listing: Promise<T>): Promise<T | undefined> {
  try {
    return await listing;
  } catch (error) {
    if (isFailure(error, 'denied')) return undefined;
    throw error;
  }
}

export function checkNotCancelled(
  signal: AbortSignal | undefined,
  what: 'backup' | 'restore' = 'backup',
): void {
  if (signal?.aborted !== true) return;
  const message = `The ${what} was cancelled. Start it again if it is still needed`;
  throw new Failure(
    'closed',
    what === 'backup' ? 'backup-cancelled' : 'restore-cancelled',
    message,
  );
}
