/**
 * Streams a request body to the object service, without framing and with verified checksums.
 *
 * 1. Read the declared length and checksums from the headers.
 * 2. Pass the data on as it arrives, and hash it.
 * 3. Compare at the end. A mismatch throws inside the stream, so that nothing becomes visible.
 */

import { createHash } from 'node:crypto';
import type { BodySource } from '#objects';
import { invalidArgument, S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';
import { AwsChunkedDecoder, decodeAwsChunked } from './aws-chunked.ts';
import {
  type ChecksumAlgorithm,
  type RunningChecksum,
  startChecksum,
} from './checksum-algorithms.ts';
import { ChunkVerifier } from './chunk-signature.ts';
import {
  checkedValue,
  type DeclaredChecksum,
  declaredChecksum,
  headerOf,
} from './declared-checksum.ts';
import type { PayloadPlan } from './payload.ts';

export interface OpenedBody {
  readonly body: BodySource;
  /** Undefined if the client declared none. */
  readonly length: number | undefined;
  /** Hex, from Content-MD5. */
  readonly md5: string | undefined;
  readonly algorithm: ChecksumAlgorithm | undefined;
  /** By algorithm, base64; only after the body's end. */
  checksums(): Readonly<Record<string, string>>;
}

export const bodyBytesMax = 5 * 1024 ** 3;

/** `fallback` is computed where the client sends no checksum. */
export async function openBody(
  request: S3Request,
  fallback?: ChecksumAlgorithm,
): Promise<OpenedBody> {
  const { head, payload } = request;
  const decoder = payload.kind === 'chunked' ? chunkedDecoder(request, payload) : undefined;
  const length = decoder === undefined ? contentLength(request) : decodedLength(request);
  // MinIO takes more, and `proxy.objectBytesMax` still applies.
  if (length !== undefined && length > bodyBytesMax && request.followsMinio !== true)
    throw new S3Failure('EntityTooLarge', {
      details: { ProposedSize: String(length), MaxSizeAllowed: String(bodyBytesMax) },
    });
  const md5 = contentMd5(head.headers.get('content-md5'));
  const declared = declaredChecksum(head, payload.kind === 'chunked' && payload.trailers);
  const data = decoder === undefined ? request.wire : decodedBody(request.wire, decoder);
  const summed = declared?.algorithm ?? fallback;
  if (payload.kind !== 'sha256' && summed === undefined)
    return { body: data, length, md5, algorithm: undefined, checksums: () => ({}) };
  const running = summed === undefined ? undefined : await startChecksum(summed);
  const checks: Checks = {
    sha256: payload.kind === 'sha256' ? payload.hash : undefined,
    declared,
    fallback,
    running,
    decoder,
    found: {},
  };
  const algorithm = declared?.algorithm;
  const body = checkedBody(data, checks);
  return { body, length, md5, algorithm, checksums: () => checks.found };
}

function decodedBody(wire: BodySource, decoder: AwsChunkedDecoder): BodySource {
  const { nextChunk } = wire;
  const body: BodySource = { [Symbol.asyncIterator]: () => decodeAwsChunked(wire, decoder) };
  if (nextChunk !== undefined) body.nextChunk = (sizeOf) => nextChunk.call(wire, sizeOf, decoder);
  return body;
}

function checkedBody(data: BodySource, checks: Checks): BodySource {
  const { nextChunk, bytesMax } = data;
  const body: BodySource = { [Symbol.asyncIterator]: () => checked(data, checks), bytesMax };
  if (nextChunk === undefined) return body;
  const sha256 = checks.sha256 === undefined ? undefined : createHash('sha256');
  body.nextChunk = async (sizeOf) => {
    const chunk = await nextChunk.call(data, sizeOf);
    if (chunk === undefined) compare(checks, sha256?.digest('hex'));
    else {
      checks.running?.update(chunk);
      sha256?.update(chunk);
    }
    return chunk;
  };
  return body;
}

/** Verifies the declared checksums of data other than the request's own body. */
export async function verifyChecksums(
  head: RequestHead,
  data: AsyncIterable<Buffer>,
  fallback?: ChecksumAlgorithm,
): Promise<Omit<OpenedBody, 'length' | 'algorithm'>> {
  const md5 = contentMd5(head.headers.get('content-md5'));
  const declared = declaredChecksum(head, false);
  const summed = declared?.algorithm ?? fallback;
  if (summed === undefined) return { body: data, md5, checksums: () => ({}) };
  const running = await startChecksum(summed);
  const only = { sha256: undefined, decoder: undefined };
  const checks: Checks = { ...only, declared, fallback, running, found: {} };
  return { body: checked(data, checks), md5, checksums: () => checks.found };
}

interface Checks {
  readonly sha256: string | undefined;
  readonly declared: DeclaredChecksum | undefined;
  readonly fallback: ChecksumAlgorithm | undefined;
  readonly running: RunningChecksum | undefined;
  readonly decoder: AwsChunkedDecoder | undefined;
  found: Readonly<Record<string, string>>;
}

async function* checked(
  data: AsyncIterable<Buffer>,
  checks: Checks,
): AsyncGenerator<Buffer, void, undefined> {
  const digest = checks.sha256 === undefined ? undefined : createHash('sha256');
  for await (const piece of data) {
    digest?.update(piece);
    checks.running?.update(piece);
    yield piece;
  }
  compare(checks, digest?.digest('hex'));
}

function compare(checks: Checks, sha256: string | undefined): void {
  if (sha256 !== checks.sha256)
    throw new S3Failure('XAmzContentSHA256Mismatch', {
      details: { ClientComputedContentSHA256: checks.sha256 ?? '' },
    });
  const { declared, fallback, running } = checks;
  if (running === undefined) return;
  if (declared !== undefined) checks.found = compareChecksum(declared, running, checks.decoder);
  else if (fallback !== undefined)
    checks.found = { [fallback]: running.digest().toString('base64') };
}

function compareChecksum(
  declared: DeclaredChecksum,
  running: RunningChecksum,
  decoder: AwsChunkedDecoder | undefined,
): Readonly<Record<string, string>> {
  const { algorithm } = declared;
  const trailer = decoder?.trailers.get(headerOf(algorithm));
  const promised =
    declared.value ?? (trailer && checkedValue(algorithm, trailer, 'trailing header'));
  if (promised === undefined) throw new S3Failure('MalformedTrailerError');
  const computed = running.digest().toString('base64');
  if (computed !== promised)
    throw new S3Failure('BadDigest', {
      message: `The ${algorithm.toUpperCase()} you specified did not match the calculated checksum.`,
    });
  return { [algorithm]: computed };
}

function chunkedDecoder(
  request: S3Request,
  payload: Extract<PayloadPlan, { kind: 'chunked' }>,
): AwsChunkedDecoder {
  return new AwsChunkedDecoder({
    decodedLength: decodedLength(request),
    hasTrailers: payload.trailers,
    ...(payload.signing === undefined ? {} : { verifier: new ChunkVerifier(payload.signing) }),
  });
}

function decodedLength(request: S3Request): number {
  const text = request.head.headers.get('x-amz-decoded-content-length');
  if (text === undefined) throw new S3Failure('MissingContentLength');
  return wholeNumber('x-amz-decoded-content-length', text);
}

function contentLength(request: S3Request): number | undefined {
  const text = request.head.headers.get('content-length');
  if (text !== undefined) return wholeNumber('Content-Length', text);
  if (request.head.headers.has('transfer-encoding')) return undefined;
  // Without either header there is no body (RFC 9112 §6.3). Only uploads require one of them.
  if (request.head.method === 'PUT' && request.key !== '')
    throw new S3Failure('MissingContentLength');
  return 0;
}

function wholeNumber(name: string, text: string): number {
  if (!/^\d{1,15}$/.test(text))
    throw invalidArgument(name, text, `The header ${name} must be a non-negative integer.`);
  return Number(text);
}

function contentMd5(value: string | undefined): string | undefined {
  if (value === undefined) return undefined;
  const raw = Buffer.from(value, 'base64');
  if (raw.length !== 16 || raw.toString('base64') !== value.trim())
    throw new S3Failure('InvalidDigest', { details: { 'Content-MD5': value } });
  return raw.toString('hex');
}
