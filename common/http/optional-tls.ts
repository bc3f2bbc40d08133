/** Lets a TLS listener also take plain HTTP, for probes that cannot be told about a certificate. */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../clock.ts';

/** The first byte of every TLS connection (RFC 8446 §5.1). No HTTP method begins with it. */
const handshakeRecord = 22;
const firstByteMsMax = 10_000;

/** The returned function ends all connections, also those that have not sent a request. */
export function acceptPlainToo(server: Server, clock: Clock): () => void {
  const startsTls = server.listeners('connection');
  const open = new Set<Socket>();
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    const drop = () => void socket.destroy();
    const deadline = clock.after(firstByteMsMax, drop);
    open.add(socket);
    socket.on('error', drop).once('end', drop);
    socket.once('close', () => {
      deadline.cancel();
      open.delete(socket);
    });
    socket.once('data', (bytes: Buffer) => {
      deadline.cancel();
      socket.off('end', drop).pause().unshift(bytes);
      if (bytes[0] === handshakeRecord) for (const start of startsTls) start.call(server, socket);
      else {
        // This event hands a connection to the HTTP parser.
        server.emit('secureConnection', socket);
        socket.resume();
      }
    });
  });
  return () => {
    for (const socket of open) socket.destroy();
  };
}
