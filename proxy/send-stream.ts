/** Streams a response body with backpressure. */
import { Buffer } from 'node:buffer';
import { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { type Clock, Failure, giveBack } from '#common';
import { findAcknowledgedBytes } from '#common/system/acknowledged-bytes';
import type { Reply } from './exchange.ts';

export interface StreamOptions {
  /** A response of Node's server, or the socket itself. */
  readonly to: Writable;
  readonly clock: Clock;
  readonly idleMs: number;
  /** Counts the bytes, and the time spent waiting for the client. */
  readonly meter?: { sentBytes: number; clientMs: number };
}

/**
 * Reads the first chunk ahead, so that an unreadable object gets an error status. The result holds
 * buffers and blobs until it is read or passed to `discardBody`.
 */
export async function primed(source: AsyncIterable<Buffer>): Promise<AsyncIterable<Buffer>> {
  const iterator = source[Symbol.asyncIterator]();
  let first: IteratorResult<Buffer> | undefined = await iterator.next();
  const rest: AsyncIterator<Buffer> = {
    next: () => {
      const next = first === undefined ? iterator.next() : Promise.resolve(first);
      first = undefined;
      return next;
    },
    return: async () => (await iterator.return?.()) ?? { done: true, value: undefined },
  };
  return { [Symbol.asyncIterator]: () => rest };
}

/** Ends a body that no client will read. A generator ends its source only once it has started. */
export async function discardBody(body: Reply['body']): Promise<void> {
  if (typeof body !== 'object' || Buffer.isBuffer(body)) return;
  for await (const chunk of body) {
    giveBack(chunk);
    break;
  }
}

/** Returns the body bytes sent. Throws if the client disconnects or stalls, or the stream fails. */
export async function sendStream(
  options: StreamOptions,
  content: AsyncIterable<Buffer>,
  head?: string,
): Promise<number> {
  const { to, meter } = options;
  let sent = 0;
  let unsent = head;
  try {
    for await (const chunk of content) {
      if (to.destroyed) throw clientGone();
      sent += chunk.length;
      if (meter) meter.sentBytes = sent;
      const canWrite = writeLent(to, unsent, chunk);
      unsent = undefined;
      if (!canWrite) await drained(options);
    }
  } catch (error) {
    // The head may have been sent, so only an abort can signal an incomplete body.
    to.destroy();
    throw error;
  }
  if (unsent !== undefined) to.write(unsent, 'latin1');
  return sent;
}

/** Returns false if the stream must drain first. */
export function writeLent(to: Writable, head: string | undefined, chunk: Buffer): boolean {
  // Released only on success. After an error the buffer may still be in use.
  const done = (error?: Error | null) => {
    if (error === undefined || error === null) giveBack(chunk);
  };
  if (head === undefined) return to.write(chunk, done);
  to.cork();
  to.write(head, 'latin1');
  const canWrite = to.write(chunk, done);
  to.uncork();
  return canWrite || to.writableLength === 0;
}

function clientGone(): Failure {
  return new Failure(
    'closed',
    'client-gone',
    'The client disconnected before the response was complete',
  );
}

function clientSlow(idleMs: number): Failure {
  return new Failure(
    'closed',
    'client-slow',
    'The client stopped reading the response. It can request the rest as a range',
    { facts: { idleMs } },
  );
}

/** A stalled client is released at most one check later than `idleMs`. */
const idleChecksMax = 10;

/**
 * A socket drains only when much of the kernel's buffer is free, which takes a slow client minutes.
 * So any byte that the client acknowledges counts as progress.
 */
function drained({ to, clock, idleMs, meter }: StreamOptions): Promise<void> {
  const startMs = clock.monotonicMs();
  return new Promise((resolve, reject) => {
    const settle = (failure?: Failure) => {
      timer.cancel();
      if (meter) meter.clientMs += clock.monotonicMs() - startMs;
      to.off('drain', onDrain);
      to.off('close', onClose);
      if (failure === undefined) resolve();
      else reject(failure);
    };
    const onDrain = () => settle();
    const onClose = () => settle(clientGone());
    let acknowledged: bigint | undefined;
    let idleChecks = 0;
    const check = () => {
      const now = findAcknowledgedBytes(to instanceof ServerResponse ? (to.socket ?? to) : to);
      idleChecks = now === acknowledged ? idleChecks + 1 : 0;
      acknowledged = now;
      if (idleChecks === idleChecksMax) settle(clientSlow(idleMs));
      else timer = clock.after(idleMs / idleChecksMax, check);
    };
    let timer = clock.after(idleMs / idleChecksMax, check);
    to.on('drain', onDrain);
    to.on('close', onClose);
    if (to.destroyed) onClose();
  });
}
