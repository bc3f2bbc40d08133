/** What both ends of the link share (docs/formats/region-link.md). */
import type { Http2Stream } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { deserialize, serialize } from 'node:v8';
import { Failure } from '#common';
import type { DescribedError } from '#common/threads/described-error';

export type Answer = { readonly result: unknown } | { readonly error: DescribedError };

export const pathPrefix = '/v1/call';
export const invitationHeader = 'pileus-invitation';
export const urgentHeader = 'pileus-urgent';

const mebibyte = 1024 * 1024;
const messageBytesMax = 33 * mebibyte;
/** At a round trip of 100 ms these windows allow 80 MiB/s for a stream and 640 MiB/s for a connection. */
export const sessionWindowBytes = 64 * mebibyte;
export const sessionOptions = {
  maxSessionMemory: 512,
  settings: { initialWindowSize: 8 * mebibyte, maxConcurrentStreams: 1_000, enablePush: false },
} as const;

const tooLarge = (): Failure =>
  new Failure(
    'invalid',
    'region-message-too-large',
    'A message between regions exceeds 32 MiB. Report this as a bug',
  );

export function encodeMessage(message: unknown): Buffer {
  const bytes = serialize(message);
  if (bytes.length > messageBytesMax) throw tooLarge();
  return bytes;
}

export async function readMessage(stream: Http2Stream): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > messageBytesMax) throw tooLarge();
    chunks.push(chunk);
  }
  if (bytes === 0) throw new Error('the connection was closed');
  return deserialize(Buffer.concat(chunks));
}

export const fingerprintOf = (socket: TLSSocket): string | undefined =>
  socket.getPeerX509Certificate()?.fingerprint256;
