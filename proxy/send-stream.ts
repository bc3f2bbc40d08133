/** Sends a body that comes in pieces as fast as the client takes it. */
import type { Buffer } from 'node:buffer';
import type { Writable } from 'node:stream';
import { type Clock, Failure, giveBack } from '#common';

export interface StreamOptions {
  /** An answer of Node's server, or the connection itself. */
  readonly to: Writable;
  readonly clock: Clock;
  readonly idleMs: number;
}

/**
 * `head` goes in one write with the first piece. Returns how many bytes of the body were sent. Throws when the client left or paused for too long, or the
 * stream broke.
 */
export async function sendStream(
  options: StreamOptions,
  content: AsyncIterable<Buffer>,
  head?: string,
): Promise<number> {
  const { to } = options;
  let sent = 0;
  let unsent = head;
  try {
    for await (const chunk of content) {
      if (to.destroyed) throw clientGone();
      sent += chunk.length;
      const canWrite = writeLent(to, unsent, chunk);
      unsent = undefined;
      if (!canWrite) await drained(options);
    }
  } catch (error) {
    // The head may be out: the only way left to say that the body is not whole is to cut it short.
    to.destroy();
    throw error;
  }
  if (unsent !== undefined) to.write(unsent, 'latin1');
  return sent;
}

/** Returns whether the stream has room for more. */
export function writeLent(to: Writable, head: string | undefined, chunk: Buffer): boolean {
  // Only when the system has taken all of it; after an error somebody may still be reading.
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

/** Waits until the client has taken what was written. */
function drained({ to, clock, idleMs }: StreamOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (failure?: Failure) => {
      timer.cancel();
      to.off('drain', onDrain);
      to.off('close', onClose);
      if (failure === undefined) resolve();
      else reject(failure);
    };
    const onDrain = () => settle();
    const onClose = () => settle(clientGone());
    const timer = clock.after(idleMs, () => {
      settle(
        new Failure(
          'closed',
          'client-slow',
          'The client stopped reading the response. Raise proxy.sendIdleMs if clients pause that long',
          { facts: { idleMs } },
        ),
      );
    });
    to.on('drain', onDrain);
    to.on('close', onClose);
    if (to.destroyed) onClose();
  });
}
