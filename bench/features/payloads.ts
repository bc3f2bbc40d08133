/** The ways in which S3 clients protect the body of a PUT. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { chunkedHeaders, chunkOf, piecesOf, withSignedChunks } from '../aws-chunked.ts';
import type { Call } from './client.ts';
import { mib, type StoredObject, type Trial } from './trial.ts';

function crc32Of(body: Buffer): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(crc32(body));
  return bytes.toString('base64');
}

/** As Amazon's SDKs send it without TLS. */
export function putWithDigests(trial: Trial, { path, body }: StoredObject): Call {
  const headers = {
    'x-amz-content-sha256': hash('sha256', body),
    'x-amz-checksum-crc32': crc32Of(body),
  };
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

/** As MinIO's SDKs send it without TLS. */
export function putWithSignedChunks(trial: Trial, { path, body }: StoredObject): Call {
  const call = trial.s3('PUT', path, { headers: chunkedHeaders(body) });
  return { ...call, request: withSignedChunks(call.request, body, trial.access.secretKey) };
}
