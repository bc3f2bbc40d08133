/**
 * An HTTP CONNECT proxy on the loopback interface, through which etcd reaches peers that have
 * moved. TLS stays between the peers, and only their ports can be reached.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';

/** `url` is `https://HOST:PORT`. */
type Resolve = (url: string) => { readonly host: string; readonly port: number } | undefined;

const connectionsMax = 256;

export class PeerProxy {
  private readonly resolve: Resolve;
  private readonly sockets = new Set<Duplex>();
  private server: Server | undefined;

  constructor(resolve: Resolve) {
    this.resolve = resolve;
  }

  /** Returns the proxy's URL. */
  async ensure(): Promise<string> {
    if (this.server === undefined) {
      const server = createServer((_, response) => response.writeHead(405).end());
      server.maxConnections = connectionsMax;
      server.on('connect', ({ url }, socket) => this.relay(`https://${url}`, socket));
      await once(server.listen(0, '127.0.0.1'), 'listening');
      this.server = server;
    }
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server?.close();
    this.server = undefined;
    for (const socket of this.sockets) socket.destroy();
  }

  private relay(url: string, near: Duplex): void {
    const target = this.resolve(url);
    if (target === undefined) {
      near.on('error', () => near.destroy());
      near.end('HTTP/1.1 403 Forbidden\r\n\r\n', () => near.destroy());
      return;
    }
    const far = connect({ ...target, noDelay: true });
    this.sockets.add(near);
    near.write('HTTP/1.1 200 OK\r\n\r\n');
    // etcd sees the connection end, logs that, and connects again.
    const end = () => {
      this.sockets.delete(near);
      near.destroy();
      far.destroy();
    };
    near.once('end', end);
    pipeline(near, far).then(end, end);
    pipeline(far, near).then(end, end);
  }
}
