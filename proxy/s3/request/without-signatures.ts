/** Removes signatures from a URL, so that readers of the log cannot replay it. */

import { S3Failure } from '../reply/s3-failure.ts';
import { decodePercent } from './query.ts';

const proofs: ReadonlySet<string> = new Set([
  'x-amz-signature',
  'x-amz-security-token',
  'signature',
  'temp_url_sig',
]);

export function withoutSignatures(url: string): string {
  const question = url.indexOf('?');
  if (question < 0) return url;
  const pieces = url
    .slice(question + 1)
    .split('&')
    .map((piece) => {
      const [raw = ''] = piece.split('=', 1);
      return proofs.has(nameOf(raw)) ? `${raw}=-` : piece;
    });
  return `${url.slice(0, question)}?${pieces.join('&')}`;
}

function nameOf(raw: string): string {
  try {
    return decodePercent(raw).toLowerCase();
  } catch (error) {
    // An undecodable name cannot be a signature parameter.
    if (error instanceof S3Failure) return '';
    throw error;
  }
}
