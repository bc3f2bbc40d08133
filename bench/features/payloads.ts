/** The ways in which S3 clients protect the body of a PUT. */
import { createHmac, hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { Call } from './client.ts';
import { kib, mib, repeated, type StoredObject, type Trial } from './trial.ts';

const sha256 = (data: Buffer | string): string => hash('sha256', data);

function crc32Of(body: Buffer): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(crc32(body));
  return bytes.toString('base64');
}

const piecesOf = (body: Buffer, bytes: number): Buffer[] =>
  repeated(Math.ceil(body.length / bytes), (at) => body.subarray(at * bytes, (at + 1) * bytes));

const chunkOf = (piece: Buffer, extension = ''): Buffer[] => [
  Buffer.from(`${piece.length.toString(16)}${extension}\r\n`),
  piece,
  Buffer.from('\r\n'),
];

const chunkedHeaders = (body: Buffer, payload: string) => ({
  'content-encoding': 'aws-chunked',
  'x-amz-content-sha256': payload,
  'x-amz-decoded-content-length': `${body.length}`,
});

/** As Amazon's SDKs send it without TLS. */
export function putWithDigests(trial: Trial, { path, body }: StoredObject): Call {
  const headers = { 'x-amz-content-sha256': sha256(body), 'x-amz-checksum-crc32': crc32Of(body) };
  return trial.s3('PUT', path, { body, headers });
}

/** As Amazon's SDKs send it with TLS. */
export function putWithTrailer(trial: Trial, { path, body }: StoredObject): Call {
  const trailer = 'x-amz-checksum-crc32';
  const chunks = piecesOf(body, mib).flatMap((piece) => chunkOf(piece));
  chunks.push(Buffer.from(`0\r\n${trailer}:${crc32Of(body)}\r\n\r\n`));
  const headers = chunkedHeaders(body, 'STREAMING-UNSIGNED-PAYLOAD-TRAILER');
  return trial.s3('PUT', path, {
    body: Buffer.concat(chunks),
    headers: { ...headers, 'x-amz-trailer': trailer },
  });
}

/** As MinIO's SDKs send it without TLS. Each chunk's signature covers the one before it. */
export function putWithSignedChunks(trial: Trial, { path, body }: StoredObject): Call {
  const algorithm = 'AWS4-HMAC-SHA256-PAYLOAD';
  const call = trial.s3('PUT', path, { headers: chunkedHeaders(body, `STREAMING-${algorithm}`) });
  const { Authorization = '', 'X-Amz-Date': date } = call.request.headers;
  const scope = /Credential=[^/]+\/([^,]+)/.exec(Authorization)?.[1] ?? '';
  const mac = (key: Buffer, text: string): Buffer =>
    createHmac('sha256', key).update(text).digest();
  const key = scope.split('/').reduce(mac, Buffer.from(`AWS4${trial.access.secretKey}`));
  let signature = Authorization.slice(-64);
  const chunks = [...piecesOf(body, 64 * kib), Buffer.alloc(0)].flatMap((piece) => {
    const lines = [algorithm, date, scope, signature, sha256(''), sha256(piece)];
    signature = mac(key, lines.join('\n')).toString('hex');
    return chunkOf(piece, `;chunk-signature=${signature}`);
  });
  return { ...call, request: { ...call.request, body: Buffer.concat(chunks) } };
}
