/** Signed requests to an external S3 endpoint, with time limits and retries. */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { Readable } from 'node:stream';
import aws4 from 'aws4';
import type { Dispatcher } from 'undici';
import { backupObjectBytesMax } from '#block-gateway/backups';
import { dispatcherFor, Failure, messageOf, printable, systemCodeOf } from '#common';
import { isTransientStatus, parseRetryAfterMs } from '#common/http/retry-after';

import { backupObjectTooLarge } from './backup-stores.ts';

export interface S3Endpoint {
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
  readonly region?: string | undefined;
  readonly caFile?: string | undefined;
  /** How long a transfer may stall, and how long the response may take after the request is sent. */
  readonly timeoutSeconds?: number | undefined;
}

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: Buffer | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** Instead of `body`; `headers` give its length and MD5. It can be sent only once. */
  readonly stream?: AsyncIterable<Buffer>;
  readonly signal?: AbortSignal;
}

export interface S3Response {
  readonly request: S3Request;
  readonly status: number;
  readonly headers: Dispatcher.ResponseData['headers'];
  readonly body: Buffer;
}

export const defaultRegion = 'us-east-1';

const pieceBytes = 65_536;
const attemptsMax = { unreachable: 4, throttled: 7 };
const firstPauseMs = 500;
const pauseMsMax = 120_000;

/** All requests of a backup are idempotent, so any of them can be retried. */
export async function requestS3(
  target: S3Endpoint,
  request: S3Request,
  pause: (ms: number) => Promise<void>,
): Promise<S3Response> {
  for (let attempt = 1; ; attempt++) {
    let pauseMs = firstPauseMs * 2 ** (attempt - 1);
    try {
      const response = await sendS3(target, request);
      if (!isTransient(response)) return response;
      pauseMs = Math.max(pauseMs, parseRetryAfterMs(response.headers) ?? 0);
      if (attempt >= attemptsMax.throttled || pauseMs > pauseMsMax) return response;
    } catch (error) {
      if (error instanceof Failure) throw error;
      if (attempt >= attemptsMax.unreachable)
        throw new Failure(
          'unreachable',
          'backup-target-away',
          `Cannot reach the backup target: ${systemCodeOf(error) ?? messageOf(error)}. Check its endpoint, its CA file and the network`,
          { cause: error },
        );
    }
    await pause(pauseMs);
  }
}

const remedies: Readonly<Record<string, string>> = {
  AccessDenied: 'Allow this request for the access key',
  ExpiredToken: 'Renew the session token',
  InvalidAccessKeyId: 'Check the access key and the session token',
  InvalidObjectState: 'Restore the object from its archive storage class',
  RequestTimeTooSkewed: "Correct this machine's clock",
  SignatureDoesNotMatch: 'Check the secret key',
};

/** Throws the store's own reason unless the response has one of these statuses. */
export function expectStatus(response: S3Response, expected: readonly number[]): void {
  const { request, status, headers } = response;
  if (expected.includes(status)) return;
  const s3Code = errorField(response, 'Code');
  // The message of a 403 names the operator's account, and users see this error.
  const detail = status === 403 ? undefined : errorField(response, 'Message');
  const reason = [s3Code ?? `HTTP ${status}`, detail].filter(Boolean).join(': ');
  const remedy = isTransient(response)
    ? 'Try again later'
    : (remedies[s3Code ?? ''] ?? 'Check the endpoint, region, bucket and keys');
  const region = headers['x-amz-bucket-region']?.toString();
  throw new Failure(
    isTransient(response) ? 'unreachable' : 'denied',
    'backup-target-refused',
    printable(`The backup target refused ${request.method} ${request.path} (${reason}). ${remedy}`),
    { facts: { status, s3Code, region, retryAfterMs: parseRetryAfterMs(headers) } },
  );
}

const errorField = ({ body }: S3Response, name: string): string | undefined =>
  new RegExp(`<${name}>(${name === 'Code' ? '[\\w.]' : '[^<]'}{1,300})`).exec(
    body.toString('utf8', 0, 4_096),
  )?.[1];

/** S3 answers 400 to a body that arrived too slowly, and 409 to concurrent changes. */
const isTransient = (response: S3Response): boolean =>
  isTransientStatus(response.status) ||
  (response.status >= 400 &&
    ['RequestTimeout', 'OperationAborted'].includes(errorField(response, 'Code') ?? ''));

/** One attempt. */
export async function sendS3(target: S3Endpoint, request: S3Request): Promise<S3Response> {
  const { method, path, body, stream = body && inPieces(body), signal = null } = request;
  const timeoutMs = (target.timeoutSeconds ?? 120) * 1_000;
  const undici = await import('undici');
  const response = await undici.request(`${new URL(target.endpoint).origin}${path}`, {
    dispatcher: await dispatcherOf(target),
    method,
    headers: signedHeaders(target, request),
    signal,
    body: stream === undefined ? null : Readable.from(stream, { objectMode: false }),
    headersTimeout: timeoutMs,
    bodyTimeout: timeoutMs,
  });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response.body) {
    bytes += chunk.length;
    if (bytes > backupObjectBytesMax) throw backupObjectTooLarge(path);
    chunks.push(chunk);
  }
  return {
    request,
    status: response.statusCode,
    headers: response.headers,
    body: Buffer.concat(chunks),
  };
}

export function signedHeaders(
  target: S3Endpoint,
  { method, path, body, stream, headers: given }: S3Request,
): Record<string, string> {
  // Buckets with Object Lock require a checksum.
  const headers =
    body === undefined
      ? {}
      : {
          'Content-Length': String(body.length),
          'Content-MD5': createHash('md5').update(body).digest('base64'),
        };
  const { endpoint, region = defaultRegion, accessKey, secretKey, sessionToken = '' } = target;
  const signed = aws4.sign(
    {
      host: new URL(endpoint).host,
      method,
      path,
      service: 's3',
      region,
      body: body ?? '',
      headers: {
        ...given,
        ...headers,
        ...(stream && { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' }),
      },
    },
    { accessKeyId: accessKey, secretAccessKey: secretKey, sessionToken },
  );
  return Object.fromEntries(
    Object.entries(signed.headers ?? {})
      .filter(([name]) => name.toLowerCase() !== 'host')
      .map(([name, value]) => [name, String(value)]),
  );
}

/** undici restarts its timeout with each piece that is sent, so a slow upload does not time out. */
async function* inPieces(body: Buffer): AsyncGenerator<Buffer, void, undefined> {
  for (let at = 0; at < body.length; at += pieceBytes) yield body.subarray(at, at + pieceBytes);
}

const dispatchers = new Map<string, Dispatcher>();

/** One connection pool for each additional CA file. */
export async function dispatcherOf({
  endpoint,
  caFile,
}: Pick<S3Endpoint, 'endpoint' | 'caFile'>): Promise<Dispatcher> {
  const undici = await import('undici');
  if (caFile === undefined) return dispatcherFor(endpoint);
  const known = dispatchers.get(caFile);
  if (known !== undefined) return known;
  const { getCACertificates } = await import('node:tls');
  const ca = [...getCACertificates(), fs.readFileSync(caFile, 'utf8')];
  const agent = new undici.Agent({ connect: { ca } });
  dispatchers.set(caFile, agent);
  return agent;
}
