/** Sends raw bytes, for requests that no HTTP client would produce. */
import * as net from 'node:net';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';

/** Bytes to send, or a condition on all that was received, to wait for. */
export type Step = string | Buffer | ((received: string) => boolean);

export const responses =
  (count: number): Step =>
  (received) =>
    (received.match(/HTTP\/1\.1 \d{3} .*?\r\n\r\n/gs) ?? []).length >= count;

/**
 * Returns all that was received until the server closed the connection. If the last step is a
 * condition, the client closes it as soon as that holds. With `pauseMs`, a server in this process
 * reads each piece separately.
 */
export async function exchangeRaw(
  port: number,
  steps: readonly Step[],
  { pauseMs = 0 }: { readonly pauseMs?: number } = {},
): Promise<string> {
  const socket = net.connect({ port, host: '127.0.0.1', noDelay: true });
  let received = '';
  let changed = Promise.withResolvers<void>();
  // A server may reset a connection that it refuses; what arrived before is its answer.
  for (const event of ['connect', 'data', 'error', 'close'])
    socket.on(event, (chunk: unknown) => {
      if (Buffer.isBuffer(chunk)) received += chunk.toString('latin1');
      changed.resolve();
      changed = Promise.withResolvers<void>();
    });
  const reach = async (holds: (received: string) => boolean) => {
    while (!socket.destroyed && !holds(received)) await changed.promise;
  };
  await reach(() => !socket.connecting);
  for (const step of steps) {
    if (typeof step === 'function') await reach(step);
    else if (!socket.destroyed) {
      socket.write(step);
      if (pauseMs > 0) await pause(pauseMs);
    }
  }
  await reach(() => typeof steps.at(-1) === 'function');
  socket.destroy();
  return received;
}

/** A late timer fires before sockets are polled, so the server gets turns to accept and to read. */
async function pause(ms: number): Promise<void> {
  await sleep(ms);
  await turn();
  await turn();
}

export function statusOf(answer: string): number {
  return Number(/^HTTP\/1\.1 (\d{3})/.exec(answer)?.[1] ?? 0);
}
