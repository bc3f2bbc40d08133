/** Passes a compute host's connection to the control plane: one line of JSON, then the stream. */
import { connect, createServer } from 'node:net';
import type { Duplex } from 'node:stream';
import { joinStreams, listenPrivately } from '#common';
import type { HostConnection } from '#membership/cluster-port';
import { readLine } from '#wire/rpc/read-line';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';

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
