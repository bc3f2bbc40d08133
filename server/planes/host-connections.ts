/** Passes a compute host's connection to the control plane's process: one line of JSON says whose it is, and the stream follows. */
import { connect, createServer } from 'node:net';
import type { Duplex } from 'node:stream';
import { joinStreams, listenPrivately } from '#common';
import type { HostConnection } from '../hosts/protocols.ts';
import type { ControlPlane } from '../roles/plane-interfaces.ts';

export function passHost(path: string, connection: HostConnection, socket: Duplex): void {
  const inner = connect({ path, allowHalfOpen: true });
  inner.write(`${JSON.stringify(connection)}\n`);
  joinStreams(socket, inner);
}

export async function receiveHosts(
  path: string,
  take: ControlPlane['takeHost'],
): Promise<{ close(): void }> {
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    readLine(socket, (line) => take(JSON.parse(line), socket));
  });
  await listenPrivately(server, path);
  return { close: () => void server.close() };
}

/** Leaves the socket as if nothing more had been read. */
export function readLine(socket: Duplex, hear: (line: string) => void): void {
  let held = Buffer.alloc(0);
  const read = () => {
    held = Buffer.concat([held, socket.read() ?? Buffer.alloc(0)]);
    const end = held.indexOf('\n');
    if (end < 0) return;
    socket.off('readable', read);
    socket.unshift(held.subarray(end + 1));
    // Node resets the stream's mode one tick after the listener has gone.
    process.nextTick(hear, held.toString('utf8', 0, end));
  };
  socket.on('readable', read);
}
