/** The additional checksum that a request declares in a header or announces as a trailer. */

import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import type { RequestHead } from '../request/request-head.ts';
import {
  type ChecksumAlgorithm,
  checksumAlgorithms,
  checksumBytes,
  isChecksumAlgorithm,
} from './checksum-algorithms.ts';

export interface DeclaredChecksum {
  readonly algorithm: ChecksumAlgorithm;
  /** Base64; undefined when it comes in a trailer. */
  readonly value: string | undefined;
}

export function headerOf(algorithm: ChecksumAlgorithm): string {
  return `x-amz-checksum-${algorithm}`;
}

const sumHeaders = checksumAlgorithms.map((name) => ({ name, header: headerOf(name) }));

export function declaredChecksum(
  head: RequestHead,
  hasTrailers: boolean,
): DeclaredChecksum | undefined {
  const inHeader = sumHeaders.filter(({ header }) => head.headers.has(header));
  const trailer = trailerAlgorithm(head, hasTrailers);
  if (inHeader.length + (trailer === undefined ? 0 : 1) > 1)
    throw invalidRequest(
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  const algorithm = inHeader[0]?.name ?? trailer;
  if (algorithm === undefined) refuseUnknown(head);
  checkNamed(head, algorithm);
  if (algorithm === undefined) return undefined;
  const value = head.headers.get(headerOf(algorithm));
  return { algorithm, value: value === undefined ? undefined : checkedValue(algorithm, value) };
}

const otherHeaders: ReadonlySet<string> = new Set([
  ...['x-amz-checksum-mode', 'x-amz-checksum-algorithm', 'x-amz-checksum-type'],
]);

/** An unknown algorithm is rejected rather than ignored. */
function refuseUnknown({ headers }: RequestHead): void {
  for (const name of headers.keys())
    if (name.startsWith('x-amz-checksum-') && !otherHeaders.has(name))
      throw invalidRequest(
        'The algorithm type you specified in x-amz-checksum- header is invalid.',
      );
}

export function checkedValue(
  algorithm: ChecksumAlgorithm,
  value: string,
  where = 'header',
): string {
  const raw = Buffer.from(value, 'base64');
  if (raw.length !== checksumBytes[algorithm] || raw.toString('base64') !== value)
    throw invalidRequest(`Value for ${headerOf(algorithm)} ${where} is invalid.`);
  return value;
}

/** Parses an algorithm name, ignoring case; undefined if it is absent. */
export function namedAlgorithm(token: string | undefined): ChecksumAlgorithm | undefined {
  if (token === undefined) return undefined;
  const name = token.toLowerCase();
  if (isChecksumAlgorithm(name)) return name;
  throw invalidRequest(
    `Checksum algorithm provided is unsupported. Please try again with any of the valid types: [${checksumAlgorithms.join(', ').toUpperCase()}]`,
  );
}

function trailerAlgorithm(head: RequestHead, hasTrailers: boolean): ChecksumAlgorithm | undefined {
  const names = head.headers.get('x-amz-trailer');
  if (names === undefined) return undefined;
  const prefix = 'x-amz-checksum-';
  const name = names.trim().toLowerCase();
  const algorithm = name.startsWith(prefix) ? name.slice(prefix.length) : '';
  if (!hasTrailers || !isChecksumAlgorithm(algorithm))
    throw invalidRequest('The value specified in the x-amz-trailer header is not supported');
  return algorithm;
}

/** An algorithm without a checksum means that the checksum was lost in transit. */
function checkNamed(head: RequestHead, algorithm: ChecksumAlgorithm | undefined): void {
  const token = head.headers.get('x-amz-sdk-checksum-algorithm')?.toLowerCase();
  if (token === undefined || token === algorithm) return;
  throw new S3Failure('InvalidRequest', {
    message:
      algorithm === undefined && isChecksumAlgorithm(token)
        ? 'x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.'
        : 'Value for x-amz-sdk-checksum-algorithm header is invalid.',
  });
}
