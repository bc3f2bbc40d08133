/** A loopback TCP relay that can drop traffic without closing, as a dead machine does. */
import { once } from 'node:events';
import * as net from 'node:net';

export class TcpRelay {
  /** Where new connections go; undefined accepts them and stays silent. */
  target: net.NetConnectOpts | undefined;
  connections = 0;
  private readonly sockets = new Set<net.Socket>();
  private readonly server = net.createServer({ allowHalfOpen: true }, (near) => {
    this.connections++;
    this.track(near);
    if (this.target !== undefined) near.pipe(this.track(net.connect(this.target))).pipe(near);
  });

  static async start(target?: net.NetConnectOpts): Promise<TcpRelay> {
    const relay = new TcpRelay();
    relay.target = target;
    await once(relay.server.listen(0, '127.0.0.1'), 'listening');
    return relay;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as net.AddressInfo).port}`;
  }

  /** Drops all further traffic of the open connections. */
  silence(): void {
    for (const socket of this.sockets) socket.unpipe().resume();
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
    this.server.close();
  }

  private track(socket: net.Socket): net.Socket {
    this.sockets.add(socket);
    return socket.on('error', () => socket.destroy());
  }
}
