/** Streamed request and response bodies, and their limits. */
import { Readable } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { type Clock, Failure } from '#common';

/** Opened lazily, so that a HEAD or a disconnected client costs nothing. */
export type StreamSource = () => AsyncIterable<Uint8Array> | Promise<AsyncIterable<Uint8Array>>;

/** Disables body parsing in this scope; handlers receive the raw bytes. */
export function acceptStreams(scope: FastifyInstance): void {
  scope.removeAllContentTypeParsers();
  scope.addContentTypeParser('*', (_request, _payload, done) => done(null, undefined));
}

/** Reads with backpressure. Fails if the client disconnects or sends more than `bytesMax`. */
export async function* bytesOf(
  request: FastifyRequest,
  limit: { readonly bytesMax: number; tooLarge(): Failure },
): AsyncGenerator<Uint8Array> {
  if (Number(request.headers['content-length'] ?? 0) > limit.bytesMax) throw limit.tooLarge();
  let received = 0;
  try {
    // The stream must survive an early stop, because the response uses the same connection.
    for await (const chunk of request.raw.iterator({ destroyOnReturn: false })) {
      received += chunk.length;
      if (received > limit.bytesMax) throw limit.tooLarge();
      yield chunk;
    }
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw new Failure(
      'closed',
      'client-gone',
      'The client closed the connection before the end of the request body. Send the request again',
      {
        cause: error,
      },
    );
  }
}

/** Sends with backpressure; resolves when all is sent or the client has disconnected. */
export async function sendStream(reply: FastifyReply, source: StreamSource): Promise<void> {
  if (reply.request.method === 'HEAD') {
    await reply.send();
    return;
  }
  const opened = await source();
  const readable =
    opened instanceof Readable ? opened : Readable.from(opened, { objectMode: false });
  await reply.send(readable);
}

/** Discards an unread body for a while, since some clients read only after sending all of it. */
export function drain(request: FastifyRequest, clock: Clock, drainMs: number): void {
  const { raw } = request;
  if (raw.complete) return;
  raw.on('error', () => raw.destroy());
  raw.resume();
  const deadline = clock.after(drainMs, () => {
    if (!raw.complete) raw.socket.destroy();
  });
  raw.once('close', () => deadline.cancel());
}
