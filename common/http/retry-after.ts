/** Reads the retry hints of an HTTP response. */
import { isFailure } from '../failure.ts';

const delayMsMax = 3_600_000;

export const isTransientStatus = (status: number): boolean =>
  status === 408 || status === 429 || (status >= 500 && status !== 501);

/** The delay that a `Retry-After` header asks for, given as seconds or as a date. */
export function retryDelayMs(header: unknown, nowMs: number): number | undefined {
  if (typeof header !== 'string') return undefined;
  const delayMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return Number.isFinite(delayMs) ? Math.max(0, delayMs) : undefined;
}

/** `Retry-After` (RFC 9110, 10.2.3), at most an hour. Using `Date` cancels clock skew. */
export function parseRetryAfterMs(
  headers: Readonly<Record<string, string | string[] | undefined>>,
): number | undefined {
  const delayMs = retryDelayMs(headers['retry-after'], Date.parse(String(headers.date)));
  return delayMs && Math.min(delayMs, delayMsMax);
}

/** The delay that a failure or its cause carries in its fact `retryAfterMs`, or 0. */
export const requestedDelayMs = (error: unknown): number =>
  isFailure(error) ? Number(error.facts.retryAfterMs ?? requestedDelayMs(error.cause)) : 0;
