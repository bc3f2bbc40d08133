import { systemClock } from '#common';

/** Undefined if `work` takes longer than `limitMs`. It is not cancelled. */
export async function unlessLate<T>(limitMs: number, work: Promise<T>): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>();
  const limit = systemClock.after(limitMs, () => late.resolve(undefined));
  try {
    return await Promise.race([work, late.promise]);
  } finally {
    limit.cancel();
  }
}
