/** HTTP/2 session settings and keepalives for both ends of an RPC connection. */
import type { Http2Session } from 'node:http2';
import type { Duplex } from 'node:stream';
import type { Clock } from '#common';

export const windowBytes = 4 * 1024 * 1024;

export const sessionSettings = {
  initialWindowSize: 1024 * 1024,
  maxConcurrentStreams: 1_000,
  enablePush: false,
} as const;

export interface Heartbeat {
  readonly clock: Clock;
}

const pingMs = 3_000;
/** A peer that is silent for this long is disconnected, even if TCP reports no error. */
const silentMs = 15_000;

/** Pings the peer periodically. Resolves when the connection has closed. */
export function keepSessionAlive(
  session: Http2Session,
  socket: Duplex,
  { clock }: Heartbeat,
): Promise<void> {
  // A session ends only when its socket closes, which a half-open one never does by itself.
  if (socket.readableEnded) socket.destroy();
  else socket.once('end', () => socket.destroy());
  // Counted in pings, so that a stall of this process is not blamed on the peer.
  let unanswered = 0;
  let timer = clock.after(pingMs, beat);
  function beat(): void {
    if (session.destroyed) return;
    if (unanswered++ * pingMs >= silentMs) {
      session.destroy();
      socket.destroy();
      return;
    }
    session.ping((error) => {
      if (error === null) unanswered = 0;
    });
    timer = clock.after(pingMs, beat);
  }
  return new Promise((resolve) => {
    // The cause does not matter: the caller reconnects.
    session.on('error', () => session.destroy());
    session.once('close', () => {
      timer.cancel();
      resolve();
    });
  });
}
