/** Removes signatures from a URL or a name, so that readers of the log cannot replay it. */

import { S3Failure } from '../reply/s3-failure.ts';
import { decodePercent } from './query.ts';

const proofs: ReadonlySet<string> = new Set([
  'x-amz-signature',
  'x-amz-security-token',
  'signature',
  'temp_url_sig',
]);

/** In a link that was escaped once or more, as mail programs and templates do. */
const escaped = new RegExp(
  `((?:[?&;]|%(?:25)*(?:3F|26|3B))(?:${[...proofs].join('|')})(?:=|%(?:25)*3D))(?:(?!%(?:25)*26)[^&\\s])+`,
  'gi',
);

export function withoutSignatures(text: string): string {
  if (!text.includes('=') && !text.includes('%')) return text;
  return withoutParameters(text).replace(escaped, '$1-');
}

function withoutParameters(url: string): string {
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
