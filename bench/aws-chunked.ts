/** Request bodies in the `aws-chunked` encoding of S3. */
import { createHmac, hash } from 'node:crypto';

const algorithm = 'AWS4-HMAC-SHA256-PAYLOAD';
const signedChunkBytes = 64 * 1024;
const emptyHash = hash('sha256', '');

export const piecesOf = (body: Buffer, bytes: number): Buffer[] =>
  Array.from({ length: Math.ceil(body.length / bytes) }, (_, at) =>
    body.subarray(at * bytes, (at + 1) * bytes),
  );

export const chunkOf = (piece: Buffer, extension = ''): Buffer[] => [
  Buffer.from(`${piece.length.toString(16)}${extension}\r\n`),
  piece,
  Buffer.from('\r\n'),
];

export const chunkedHeaders = (body: Buffer, payload = `STREAMING-${algorithm}`) => ({
  'content-encoding': 'aws-chunked',
  'x-amz-content-sha256': payload,
  'x-amz-decoded-content-length': `${body.length}`,
});

/** `request` was signed with `chunkedHeaders`. Each chunk's signature covers the one before it. */
export function withSignedChunks<Request extends { readonly headers: Record<string, string> }>(
  request: Request,
  body: Buffer,
  secretKey: string,
): Request {
  const { Authorization = '', 'X-Amz-Date': date } = request.headers;
  const scope = /Credential=[^/]+\/([^,]+)/.exec(Authorization)?.[1] ?? '';
  const mac = (key: Buffer, text: string): Buffer =>
    createHmac('sha256', key).update(text).digest();
  const key = scope.split('/').reduce(mac, Buffer.from(`AWS4${secretKey}`));
  let signature = Authorization.slice(-64);
  const chunks = [...piecesOf(body, signedChunkBytes), Buffer.alloc(0)].flatMap((piece) => {
    const lines = [algorithm, date, scope, signature, emptyHash, hash('sha256', piece)];
    signature = mac(key, lines.join('\n')).toString('hex');
    return chunkOf(piece, `;chunk-signature=${signature}`);
  });
  return { ...request, body: Buffer.concat(chunks) };
}
