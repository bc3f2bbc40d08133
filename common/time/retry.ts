/** Retries with exponential backoff. */
import type { Clock } from '../clock.ts';
import type { Random } from '../random.ts';

export interface Backoff {
  readonly firstMs: number;
  readonly maxMs: number;
}

export interface RetryPolicy extends Backoff {
  readonly clock: Clock;
  /** Adds jitter. Needed where many callers can fail at the same moment. */
  readonly random?: Random | undefined;
  readonly attemptsMax: number;
  readonly signal?: AbortSignal | undefined;
  /** Any other error is rethrown at once. `attempt` counts from 1. */
  isRetryable(error: unknown, attempt: number): boolean;
  /** A longer delay that the peer asked for, as in `Retry-After`. */
  requestedMs?(error: unknown): number;
}

/**
 * The delay doubles with each earlier retry. With `random`, the result is between half of that
 * delay and the whole.
 */
export function backoffMs(retries: number, { firstMs, maxMs }: Backoff, random?: Random): number {
  const delayMs = Math.min(maxMs, firstMs * 2 ** Math.min(retries, 52));
  return random === undefined ? delayMs : (delayMs * (1 + random.unit())) / 2;
}

/** Rethrows the last error, also when the peer asks for a delay beyond `maxMs`. */
export async function retry<T>(
  policy: RetryPolicy,
  work: (attempt: number) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(attempt);
    } catch (error) {
      if (attempt >= policy.attemptsMax || !policy.isRetryable(error, attempt)) throw error;
      const requestedMs = policy.requestedMs?.(error) ?? 0;
      if (requestedMs > policy.maxMs) throw error;
      const delayMs = backoffMs(attempt - 1, policy, policy.random);
      await policy.clock.sleep(Math.max(delayMs, requestedMs), policy.signal);
    }
  }
}
