/** HTTP requests to foreign object stores: timeouts, body limits and retries. */
import { Buffer } from 'node:buffer';
import type { Dispatcher } from 'undici';
import type { Clock } from '../clock.ts';
import type { Random } from '../random.ts';
import { type Backoff, backoffMs, retry } from '../time/retry.ts';
import { dispatcherFor } from './outgoing.ts';
import { parseRetryAfterMs } from './retry-after.ts';

export interface StoreRequest extends Dispatcher.RequestOptions {
  readonly origin: string;
  /** Certificates that are trusted in addition to the machine's. */
  readonly caFile?: string | undefined;
  /** Limits each stall of the transfer and the wait for the response, not the total time. */
  readonly timeoutMs: number;
}

interface StoreResponse {
  readonly headers: Parameters<typeof parseRetryAfterMs>[0];
}

export interface RetryLimit {
  readonly attemptsMax: number;
  /** No retry starts later than this after the first attempt. */
  readonly durationMsMax?: number;
}

export interface RetryTiming {
  readonly clock: Clock;
  readonly random: Random;
}

export interface StoreRetries<Response> extends Backoff, RetryTiming {
  readonly signal?: AbortSignal | undefined;
  /** Undefined if the response is final. */
  limitAfterResponse(response: Response): RetryLimit | undefined;
  /** Undefined if the error is final. */
  limitAfterError(error: unknown): RetryLimit | undefined;
}

/** 498 and 529 come from Swift's rate limiters. */
export const isThrottled = (status: number): boolean => [429, 498, 503, 529].includes(status);

/** One attempt. The path is sent unchanged, and redirects are not followed. */
export async function sendToStore(request: StoreRequest): Promise<Dispatcher.ResponseData> {
  const { caFile, timeoutMs, ...options } = request;
  const pool = await dispatcherFor(request.origin, { caFile });
  return await pool.request({ ...options, headersTimeout: timeoutMs, bodyTimeout: timeoutMs });
}

/**
 * Repeats an idempotent request, with jitter and no sooner than `Retry-After`. At the limit it
 * returns the last response or throws the last error.
 */
export async function retryRequest<Response extends StoreResponse>(
  retries: StoreRetries<Response>,
  send: () => Promise<Response>,
): Promise<Response> {
  const { clock } = retries;
  const startedMs = clock.monotonicMs();
  /** The response of the latest attempt; undefined if that attempt threw. */
  let response: Response | undefined;
  const transient = new Error('The store sent a transient error');
  const requestedMs = () => (response && parseRetryAfterMs(response.headers)) ?? 0;
  const isRetryable = (error: unknown, attempt: number) => {
    const limit = response ? retries.limitAfterResponse(response) : retries.limitAfterError(error);
    if (limit === undefined || attempt >= limit.attemptsMax) return false;
    const delayMs = Math.max(backoffMs(attempt - 1, retries), requestedMs());
    return clock.monotonicMs() + delayMs - startedMs <= (limit.durationMsMax ?? Infinity);
  };
  try {
    return await retry(
      { ...retries, attemptsMax: Infinity, isRetryable, requestedMs },
      async () => {
        response = undefined;
        response = await send();
        if (retries.limitAfterResponse(response) !== undefined) throw transient;
        return response;
      },
    );
  } catch (error) {
    if (error !== transient || response === undefined) throw error;
    return response;
  }
}

export async function readBody(
  body: AsyncIterable<Uint8Array>,
  limit: { readonly bytesMax: number; tooLarge(): Error },
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > limit.bytesMax) throw limit.tooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
