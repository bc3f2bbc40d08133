/** Requests to an S3 backup target: their retries, and the errors that users see. */

import { Failure, isFailure, printable } from '#common';
import { renderBytes } from '#common/amounts';
import { parseRetryAfterMs } from '#common/http/retry-after';
import {
  isTransientS3,
  refusalIn,
  type S3Endpoint,
  type S3Request,
  type S3Response,
  s3ErrorField,
  sendS3,
} from '#common/http/s3-client';
import { type RetryTiming, retryRequest } from '#common/http/store-client';
import { remedyFor, whyUnreachable } from '#common/http/store-errors';
import { backupObjectBytesMax } from '../volumes/backups/backup-types.ts';
import { backupObjectTooLarge } from './backup-failures.ts';

/** All requests of a backup are idempotent, so any of them can be retried. */
export async function requestS3(
  target: S3Endpoint,
  request: S3Request,
  { clock, random }: RetryTiming,
): Promise<S3Response> {
  const limit = {
    bytesMax: backupObjectBytesMax,
    tooLarge: () => backupObjectTooLarge(request.path),
  };
  try {
    return await retryRequest<S3Response>(
      {
        clock,
        random,
        ...(request.signal && { signal: request.signal }),
        firstMs: 500,
        maxMs: 120_000,
        limitAfterResponse: (response) =>
          isTransientS3(response) ? { attemptsMax: 7 } : undefined,
        limitAfterError: (error) => (isFailure(error) ? undefined : { attemptsMax: 4 }),
      },
      () => sendExplained(target, request, limit),
    );
  } catch (error) {
    if (isFailure(error) || request.signal?.aborted === true) throw error;
    throw new Failure(
      'unreachable',
      'backup-target-away',
      `Cannot reach the backup target: ${whyUnreachable(error)}`,
      { cause: error },
    );
  }
}

/**
 * The response to a HEAD has no body, so its refusal takes the cause from the response to a GET.
 */
const sendExplained: typeof sendS3 = async (target, request, limit) => {
  const response = await sendS3(target, request, limit);
  if (request.method !== 'HEAD' || ![400, 401, 403].includes(response.status)) return response;
  const headers = { ...request.headers, Range: 'bytes=0-0' };
  const explained = await sendS3(target, { ...request, method: 'GET', headers }, limit);
  return explained.status === response.status ? { ...explained, request } : response;
};

/** Throws the store's own reason unless the response has one of these statuses. */
export function expectStatus(response: S3Response, expected: readonly number[]): void {
  const { request, status, headers } = response;
  if (expected.includes(status)) return;
  const s3Code = s3ErrorField(response, 'Code');
  // The message of a 403 names the operator's account, and users see this error.
  const detail = status === 403 ? undefined : s3ErrorField(response, 'Message');
  const reason = [s3Code ?? `HTTP ${status}`, detail].filter(Boolean).join(': ');
  const usual = isTransientS3(response) ? 'Try again later' : remedyFor(refusalIn(response));
  const remedy = /(QuotaExceeded|StorageFull)$/.test(s3Code ?? '')
    ? 'Enlarge the target, or back up to another place'
    : (usual ?? 'Check the endpoint, region, bucket and keys');
  const needed = status === 413 ? `. Backups need ${renderBytes(backupObjectBytesMax)}` : '';
  const region = headers['x-amz-bucket-region']?.toString();
  throw new Failure(
    isTransientS3(response) ? 'unreachable' : 'denied',
    'backup-target-refused',
    printable(
      `The backup target refused ${request.method} ${request.path} (${reason}). ${remedy}${needed}`,
    ),
    { facts: { status, s3Code, region, retryAfterMs: parseRetryAfterMs(headers) }, worded: true },
  );
}
