/**
 * Shares listeners and connections among threads, as duplicated file descriptors. All threads
 * accept from the one socket that the main thread has bound, so a worker can come and go without
 * resetting a waiting connection, as closing a listener with `SO_REUSEPORT` would.
 */
import { closeSync } from 'node:fs';
import { createServer, type Server, Socket } from 'node:net';
import { Failure } from '../failure.ts';
import { type Address, backlog, listenerAt, type Net, renderAddress, systemNet } from '../net.ts';
import { loadKoffi } from '../system/koffi.ts';

/** `F_DUPFD_CLOEXEC`: child processes must not inherit the copy. */
const duplicateCommand = process.platform === 'darwin' ? 67 : 1030;
let fcntl: ((...values: unknown[]) => unknown) | undefined;
let socketpair: typeof fcntl;

/**
 * Closes the socket in this thread without ending its connection, and returns a descriptor for `new
 * Socket({ fd })`. Undefined, with the socket untouched, if the socket has no descriptor or the
 * process has none left.
 */
export function detachSocket(socket: Socket): number | undefined {
  const copy = copyDescriptorOf(socket);
  if (copy !== undefined) socket.destroy();
  return copy;
}

/** Undefined if the socket or server has no descriptor, or the process has none left. */
function copyDescriptorOf(open: Socket | Server): number | undefined {
  const fd: unknown = Reflect.get(open, '_handle')?.fd;
  return typeof fd === 'number' && fd >= 0 ? duplicate(fd) : undefined;
}

function duplicate(fd: number): number | undefined {
  fcntl ??= loadKoffi().load(null).func('int fcntl(int, int, ...)');
  const copy = Number(fcntl(fd, duplicateCommand, 'int', 0));
  return copy < 0 ? undefined : copy;
}

/** The socket closes the descriptor when it is destroyed. */
export function socketOn(fd: number): Socket {
  return new Socket({ fd, readable: true, writable: true, allowHalfOpen: true });
}

export const closeSocket = (fd: number): void => closeSync(fd);

/** The descriptors of two connected unix sockets. Only for Linux. */
export function socketPair(): readonly [number, number] {
  const [unixDomain, streamCloseOnExec] = [1, 0x80001];
  socketpair ??= loadKoffi().load(null).func('int socketpair(int, int, int, void *)');
  const pair = new Int32Array(2);
  if (socketpair(unixDomain, streamCloseOnExec, 0, pair) !== 0) {
    const message = 'The process has too many open files. Raise its limit (`ulimit -n`)';
    throw new Failure('busy', 'too-many-files', message);
  }
  const [near = -1, far = -1] = pair;
  return [near, far];
}

/**
 * Decides on a new connection, and returns true if it took the connection. `detach` gives the
 * descriptor for another thread, or undefined if the connection must stay.
 */
export type TakeConnection = (detach: () => number | undefined) => boolean;

/** The main thread's end of a listener that workers share. */
export interface DivertedListener {
  /** A descriptor for `HandoverNet.share`. Undefined if none is left. */
  copy(): number | undefined;
  /** Serves a connection that a worker has accepted. */
  accept(fd: number): void;
  close(): void;
}

/** Offers the new connections of this thread's listener to `take`. */
export function divertConnections(address: Address, take: TakeConnection): DivertedListener {
  const server = listenerAt(address);
  const emit = server.emit.bind(server);
  let isAdopting = false;
  const isTaken = (socket: unknown) =>
    // A server emits a connection again after it has read a prefix of it.
    socket instanceof Socket && socket.bytesRead === 0 && take(() => detachSocket(socket));
  const divert = (event: string, ...values: unknown[]) =>
    (event === 'connection' && !isAdopting && isTaken(values[0])) || emit(event, ...values);
  Object.assign(server, { emit: divert });
  return {
    copy: () => copyDescriptorOf(server),
    accept: (fd) => {
      isAdopting = true;
      try {
        adopt(server.listening ? server : undefined, pausedSocketOn(fd), server.maxConnections);
      } finally {
        isAdopting = false;
      }
    },
    close: () => void Reflect.deleteProperty(server, 'emit'),
  };
}

/** A worker's end of a shared listener. */
export interface SharedListener {
  /** While this worker does not accept, the other threads do. */
  setAccepting(isAccepting: boolean): void;
  close(): void;
}

/**
 * The network of a worker. Its servers bind nothing, and get connections from `share` and `accept`.
 */
export class HandoverNet implements Net {
  readonly connect = systemNet.connect;
  readonly connectTls = systemNet.connectTls;
  readonly listenPrivately = systemNet.listenPrivately;
  private readonly servers = new Map<string, Server>();
  private readonly sockets = new Set<Socket>();

  get connections(): number {
    return this.sockets.size;
  }

  async listen(server: Server, address: Address): Promise<void> {
    const key = renderAddress(address);
    this.servers.set(key, server);
    // Without a handle, a server closes with its last connection. So the server is made to count
    // one extra connection.
    const close = server.close.bind(server);
    server.close = (closed) => {
      if (this.servers.get(key) === server && this.servers.delete(key)) countConnection(server, -1);
      return close(closed);
    };
    countConnection(server, 1);
    // An HTTP server starts its timeouts with this event.
    server.emit('listening');
  }

  accept(address: Address, fd: number): void {
    this.serve(address, pausedSocketOn(fd));
  }

  /** Takes over `fd`, a copy of the main thread's listener. */
  share(address: Address, fd: number, take: TakeConnection): SharedListener {
    let acceptor: Server | undefined;
    const accepted = (socket: Socket) => {
      if (!take(() => detachSocket(socket))) this.serve(address, socket);
    };
    const stop = () => {
      acceptor?.close();
      acceptor = undefined;
    };
    const start = () => {
      const copy = duplicate(fd);
      if (copy === undefined) return;
      // Without descriptors an accept fails in the main thread too, whose server reports it.
      acceptor = createServer({ noDelay: true, pauseOnConnect: true }, accepted)
        .on('error', () => {})
        .listen({ fd: copy }, backlog);
    };
    return {
      setAccepting: (isAccepting) => {
        if (!isAccepting) stop();
        else if (acceptor === undefined) start();
      },
      close: () => {
        stop();
        closeSync(fd);
      },
    };
  }

  private serve(address: Address, socket: Socket): void {
    const server = this.servers.get(renderAddress(address));
    this.sockets.add(socket.once('close', () => this.sockets.delete(socket)));
    // The limit is one higher, for the connection that `listen` counts.
    adopt(server, socket, (server?.maxConnections ?? Infinity) + 1);
  }

  /** Ends the connections to an address that this machine has given up. */
  dropAt(host: string): void {
    for (const socket of this.sockets) if (socket.localAddress === host) socket.destroy();
  }
}

function pausedSocketOn(fd: number): Socket {
  const options = { fd, pauseOnCreate: true, readable: true, writable: true };
  return new Socket(options);
}

/** Gives a paused socket to a server, as if the server had accepted it. */
function adopt(server: Server | undefined, socket: Socket, connectionsMax: number): void {
  if (server === undefined || countConnection(server, 0) >= connectionsMax) {
    server?.emit('drop');
    socket.destroy();
    return;
  }
  countConnection(server, 1);
  const allowHalfOpen = Reflect.get(server, 'allowHalfOpen') === true;
  Object.assign(socket, { server, _server: server, allowHalfOpen });
  server.emit('connection', socket);
  if (Reflect.get(server, 'pauseOnConnect') !== true) socket.resume();
}

/** As Node.js counts an accepted socket, so that closing the server waits for it. */
function countConnection(server: Server, change: number): number {
  const count = Number(Reflect.get(server, '_connections')) + change;
  Reflect.set(server, '_connections', count);
  return count;
}
