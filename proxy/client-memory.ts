/** Counts a listener's connections and requests against the thread's budget of memory. */
import type { Server, Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { type Connection, type MemoryBudget, type Transfer, unreadBodyBytesMax } from '#common';
import { limitReceivedBytes, limitUnsentBytes } from '#common/system/socket-buffers';
import type { Exchange } from './exchange.ts';

/** The memory of an idle connection, in the process and in the kernel. */
const plainBytes = 12 * 1024;
const tlsBytes = 48 * 1024;
const unsentBytesMax = 64 * 1024;
const drainedBytesMax = 128 * 1024;

const connections = new WeakMap<Socket, Connection>();

/** Call this last, so that a connection that does not fit reaches no other listener. */
export function countConnections(server: Server, memory: MemoryBudget): void {
  const bytes = server instanceof TlsServer ? tlsBytes : plainBytes;
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    // A stream without a handle continues a connection that is counted already.
    if (Reflect.has(socket, '_handle')) {
      const connection = memory.connections.open(bytes, () => socket.destroy());
      if (connection === undefined) return void socket.destroy();
      connections.set(socket, connection);
      socket.once('close', connection.release);
      if (!connection.isWide) limitUnsentBytes(socket, unsentBytesMax);
    }
    for (const listener of listeners) listener.call(server, socket);
  });
}

/** The memory of one request, from its arrival until its response is sent. */
export class RequestMemory {
  private readonly transfer: Transfer;
  private readonly socket: Socket;
  private unlimit: (() => void) | undefined;
  private vacate: (() => void) | undefined;

  constructor(memory: MemoryBudget, exchange: Exchange, socket: Socket) {
    const { peer, body } = exchange;
    this.socket = socket;
    this.transfer = memory.begin(`address ${peer?.remoteAddress ?? ''}`);
    // A TLS socket wraps the socket that was accepted.
    const connection = connections.get(Reflect.get(socket, '_parent') ?? socket);
    if (connection !== undefined) {
      // Until its sender is known, a request must not keep other clients from connecting.
      connection.setIdle(true);
      exchange.keepConnection = (tenant) => {
        this.vacate ??= connection.occupy(tenant);
        return this.vacate !== undefined;
      };
    }
    if (!body.isDone)
      this.transfer.onScarce = () => {
        this.unlimit ??= limitReceivedBytes(socket, unreadBodyBytesMax);
      };
  }

  run<T>(work: () => T): T {
    return this.transfer.run(work);
  }

  /**
   * Called for a response before the end of the body. Swift's bulk requests are refused with 200.
   */
  drain(isRefused: boolean): void {
    // The kernel enlarges the buffer of a socket that is read quickly.
    if (this.transfer.isScarce) this.unlimit = limitReceivedBytes(this.socket, drainedBytesMax);
    // The client may go on sending for seconds, and must not keep others out meanwhile.
    if (isRefused) this.release();
  }

  end(): void {
    this.release();
    this.unlimit?.();
    this.unlimit = undefined;
  }

  private release(): void {
    this.transfer.end();
    this.vacate?.();
    this.vacate = undefined;
  }
}
