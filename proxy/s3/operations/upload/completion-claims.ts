/** Verifies the size and checksums that a CompleteMultipartUpload request declares. */
import type { Fields } from '#objects';
import {
  type ChecksumAlgorithm,
  checksumAlgorithms,
  checksumBytes,
} from '../../body/checksum-algorithms.ts';
import { headerOf } from '../../body/declared-checksum.ts';
import type { ChecksumPlan, CompletedPart } from '../../body/multipart-checksum.ts';
import { invalidArgument, invalidRequest, S3Failure } from '../../reply/s3-failure.ts';
import type { RequestHead } from '../../request/request-head.ts';

/** Runs before parts are read. `plan` is absent if the upload is missing or has no checksum. */
export function checkClaims(
  head: RequestHead,
  plan: ChecksumPlan | undefined,
  parts: readonly CompletedPart[],
): void {
  checkType(head, plan);
  checkWholeForm(head);
  checkSizeForm(head);
  for (const part of parts) {
    if (part.number < 1) throw invalidArgument('PartNumber', '0', 'PartNumber must be >= 1');
    checkPart(part, plan);
  }
}

function checkType(head: RequestHead, plan: ChecksumPlan | undefined): void {
  const type = head.headers.get('x-amz-checksum-type')?.toUpperCase();
  if (type === undefined) return;
  if (type !== 'COMPOSITE' && type !== 'FULL_OBJECT')
    throw invalidRequest('Value for x-amz-checksum-type header is invalid.');
  if (plan !== undefined && plan.type !== type)
    throw invalidRequest(
      `The upload was created using the ${plan.type} checksum mode. The complete request must use the same checksum mode.`,
    );
}

function checkWholeForm(head: RequestHead): void {
  const declared = checksumAlgorithms.filter((name) => head.headers.has(headerOf(name)));
  if (declared.length > 1)
    throw invalidRequest(
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  for (const name of declared)
    if (!isChecksum(name, bare(head.headers.get(headerOf(name)) ?? '')))
      throw invalidRequest(`Value for ${headerOf(name)} header is invalid.`);
}

function checkSizeForm(head: RequestHead): void {
  const size = head.headers.get('x-amz-mp-object-size');
  if (size === undefined || /^\d{1,15}$/.test(size)) return;
  throw /^-\d{1,15}$/.test(size)
    ? invalidRequest(`Value for x-amz-mp-object-size header is less than zero: '${size}'`)
    : invalidRequest('Value for x-amz-mp-object-size header is invalid.');
}

function checkPart({ number, checksums }: CompletedPart, plan: ChecksumPlan | undefined): void {
  const declared = checksumAlgorithms.filter((name) => checksums[name] !== undefined);
  const [name] = declared;
  const isWellFormed =
    declared.length < 2 && (name === undefined || isChecksum(name, checksums[name] ?? ''));
  if (!isWellFormed)
    throw invalidArgument(
      'Checksum',
      String(number),
      'Invalid Base64 or multiple checksums present in request',
    );
  if (plan === undefined) return;
  if (name !== undefined && name !== plan.algorithm)
    throw new S3Failure('BadDigest', {
      message: `The ${name} you specified for part ${number} did not match what we received.`,
    });
  if (name === undefined && plan.type === 'COMPOSITE')
    throw invalidRequest(
      `The upload was created using a ${plan.algorithm} checksum. The complete request must include the checksum for each part. It was missing for part ${number} in the request.`,
    );
}

function isChecksum(algorithm: ChecksumAlgorithm, text: string): boolean {
  const raw = Buffer.from(text, 'base64');
  return raw.length === checksumBytes[algorithm] && raw.toString('base64') === text;
}

/** SDKs send a composite checksum with or without its `-N`. */
function bare(checksum: string): string {
  return checksum.replace(/-\d+$/, '');
}

export function checkSize(head: RequestHead, size: number): void {
  const declared = head.headers.get('x-amz-mp-object-size');
  if (declared !== undefined && Number(declared) !== size)
    throw invalidRequest(
      `The provided 'x-amz-mp-object-size' header value ${declared} does not match what was computed: ${size}`,
    );
}

/** An upload begun without a checksum has no value to compare with. */
export function checkObjectChecksum(
  head: RequestHead,
  plan: ChecksumPlan | undefined,
  checksums: Fields,
): void {
  if (plan === undefined) return;
  for (const name of checksumAlgorithms) {
    const declared = head.headers.get(headerOf(name));
    if (declared !== undefined && bare(declared) !== bare(checksums[name] ?? ''))
      throw new S3Failure('BadDigest', {
        message: `The ${name.toUpperCase()} you specified did not match the calculated checksum.`,
      });
  }
}
