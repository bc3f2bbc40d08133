/** Renders the pipeline's refusals, such as too many requests or headers, as S3 errors. */
import { type Random, randomHex } from '#common';
import type { Reply } from '../../exchange.ts';
import { errorTable, type S3Code } from '../reply/error-table.ts';
import { errorDocument, retryLater } from '../reply/render-error.ts';

function codeOf(status: number): S3Code {
  if (status === 503 || status === 429) return 'SlowDown';
  if (status === 405) return 'MethodNotAllowed';
  if (status === 408) return 'RequestTimeout';
  if (status === 431) return 'RequestHeaderSectionTooLarge';
  return status >= 500 ? 'InternalError' : 'BadRequest';
}

export function createS3Refusal(
  random: Random,
): (status: number, reason: string) => Promise<Reply> {
  return async (status, reason) => {
    const requestId = randomHex(random, 8).toUpperCase();
    const hostId = random.bytes(24).toString('base64');
    const code = codeOf(status);
    const entry = errorTable[code];
    const message = code === 'BadRequest' ? reason : entry.message;
    const error = { code, status, message, details: {}, headers: {} };
    return {
      status,
      headers: {
        'content-type': 'application/xml',
        'x-amz-request-id': requestId,
        'x-amz-id-2': hostId,
        ...(code === 'SlowDown' ? retryLater : {}),
      },
      body: errorDocument(error, { resource: '', requestId, hostId }),
    };
  };
}
