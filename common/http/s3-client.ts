/** Signed requests to a foreign S3 endpoint. */
import type { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { Readable } from 'node:stream';
import aws4 from 'aws4';
import type { Dispatcher } from 'undici';
import { isTransientStatus } from './retry-after.ts';
import { readBody, sendToStore } from './store-client.ts';
import { errorField, type S3Refusal } from './store-errors.ts';

export interface S3Endpoint {
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
  readonly region?: string | undefined;
  readonly caFile?: string | undefined;
  /** `virtual` puts the bucket into the host name. */
  readonly addressingStyle?: 'path' | 'virtual' | undefined;
  /** Limits each stall of the transfer, and the wait for the response. */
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

/** An element of S3's error document. */
export const s3ErrorField = (response: S3Response, name: string): string | undefined =>
  errorField(refusalIn(response).text, name);

export const refusalIn = ({ status, headers, body }: S3Response): S3Refusal => ({
  status,
  headers,
  text: body.toString('utf8', 0, 4_096),
});

/** S3 answers 400 to a body that arrived too slowly, and 409 to concurrent changes. */
export const isTransientS3 = (response: S3Response): boolean =>
  isTransientStatus(response.status) ||
  (response.status >= 400 &&
    ['RequestTimeout', 'OperationAborted'].includes(s3ErrorField(response, 'Code') ?? ''));

/** One attempt. The response is read into memory, up to `limit`. */
export async function sendS3(
  target: S3Endpoint,
  request: S3Request,
  limit: Parameters<typeof readBody>[1],
): Promise<S3Response> {
  const { body, stream = body && inPieces(body), signal = null } = request;
  const response = await sendToStore({
    ...signS3(target, request),
    signal,
    body: stream === undefined ? null : Readable.from(stream, { objectMode: false }),
    caFile: target.caFile,
    timeoutMs: (target.timeoutSeconds ?? 120) * 1_000,
  });
  const { statusCode: status, headers } = response;
  return { request, status, headers, body: await readBody(response.body, limit) };
}

interface SignedRequest<Method> {
  readonly origin: string;
  readonly method: Method;
  readonly path: string;
  readonly headers: Record<string, string>;
}

/** As with Amazon's tools, a name that is not one label of a host name stays in the path. */
function addressOf({ endpoint, addressingStyle }: S3Endpoint, path: string): [URL, string] {
  const url = new URL(endpoint);
  const [, bucket, rest] = /^\/([a-z\d][a-z\d-]{1,61}[a-z\d])(?:\/|$|(?=\?))(.*)/s.exec(path) ?? [];
  const isNamed = isIP(url.hostname.replace(/^\[|\]$/g, '')) === 0;
  if (addressingStyle !== 'virtual' || bucket === undefined || !isNamed) return [url, path];
  url.hostname = `${bucket}.${url.hostname}`;
  return [url, `/${rest}`];
}

/** The request's path begins with the bucket, in either style of addressing. */
export function signS3<Method extends S3Request['method']>(
  target: S3Endpoint,
  request: S3Request & { readonly method: Method },
): SignedRequest<Method> {
  const { method, body, stream, headers: unsigned } = request;
  const [{ origin, host }, path] = addressOf(target, request.path);
  // Buckets with Object Lock require a checksum.
  const headers =
    body === undefined
      ? {}
      : {
          'Content-Length': String(body.length),
          'Content-MD5': createHash('md5').update(body).digest('base64'),
        };
  const { region = defaultRegion, accessKey, secretKey, sessionToken = '' } = target;
  const signable = {
    host,
    method,
    path,
    service: 's3',
    region,
    body: body ?? '',
    headers: {
      ...unsigned,
      ...headers,
      ...(stream && { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' }),
    },
    // A proxy in front of the store may rewrite this header.
    extraHeadersToIgnore: { 'accept-encoding': true },
  };
  const signed = aws4.sign(signable, {
    accessKeyId: accessKey,
    secretAccessKey: secretKey,
    sessionToken,
  });
  const sent = Object.entries(signed.headers ?? {})
    .filter(([name]) => name.toLowerCase() !== 'host')
    .map(([name, value]) => [name, String(value)]);
  return { origin, method, path, headers: Object.fromEntries(sent) };
}

/** undici restarts its timeout with each piece that is sent, so a slow upload does not time out. */
async function* inPieces(body: Buffer): AsyncGenerator<Buffer, void, undefined> {
  for (let at = 0; at < body.length; at += pieceBytes) yield body.subarray(at, at + pieceBytes);
}
