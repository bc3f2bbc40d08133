/** The network interface, through which servers listen and clients connect. */

import { once } from 'node:events';
import * as fs from 'node:fs';
import * as nodeNet from 'node:net';
import { dirname } from 'node:path';
import * as tls from 'node:tls';
import { Failure, systemCodeOf } from './failure.ts';
import { findMemoryLimit } from './memory/memory-limit.ts';

/** A TCP address or a unix socket. */
export type Address = { readonly host: string; readonly port: number } | { readonly path: string };

export function renderAddress(address: Address): string {
  if ('path' in address) return `unix:${address.path}`;
  const host = address.host.includes(':') ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

export interface Net {
  connect(
    address: Address,
    options?: Pick<nodeNet.NetConnectOpts, 'allowHalfOpen'>,
  ): nodeNet.Socket;
  connectTls(options: tls.ConnectionOptions): tls.TLSSocket;
  /** Starts listening; `conflict` when the address is in use, `denied` when it may not be used. */
  listen(server: nodeNet.Server, address: Address): Promise<void>;
  /**
   * Listens on a unix socket that only this user can connect to. Deletes a stale socket file, so
   * the caller must have exclusive use of the folder.
   */
  listenPrivately(server: nodeNet.Server, path: string): Promise<void>;
}

/**
 * A burst of clients that overflows the backlog has connections reset. But a waiting connection may
 * hold 128 KiB in the kernel, which counts against a memory limit.
 */
export const backlog = Math.min(4_096, Math.ceil((findMemoryLimit() ?? Infinity) / 2 ** 19));

export const systemNet: Net = {
  connect: (address, options) =>
    'path' in address
      ? nodeNet.connect({ path: address.path, ...options })
      : nodeNet.connect({ host: address.host, port: address.port, noDelay: true, ...options }),
  connectTls: (options) => tls.connect(options),
  listenPrivately,
  listen: (server, address) =>
    new Promise((resolve, reject) => {
      const refuse = (error: Error) => reject(listenFailure(error, address));
      server.once('error', refuse);
      server.listen({ ...address, backlog }, () => {
        server.off('error', refuse);
        noteListener(server, address);
        const bound = server.address();
        if ('port' in address && address.port === 0 && typeof bound === 'object' && bound !== null)
          noteListener(server, { ...address, port: bound.port });
        resolve();
      });
    }),
};

/** This thread's listeners, by address. */
const listeners = new Map<string, nodeNet.Server>();

/** Registers a server that does not listen through `systemNet`, for the functions below. */
export function noteListener(server: nodeNet.Server, address: Address): void {
  const key = renderAddress(address);
  listeners.set(key, server);
  server.once('close', () => listeners.get(key) === server && listeners.delete(key));
}

export function listenerAt(address: Address): nodeNet.Server {
  const server = listeners.get(renderAddress(address));
  if (server !== undefined) return server;
  const message = `Nothing listens at ${renderAddress(address)}. Report this as a bug`;
  throw new Failure('bug', 'no-socket', message);
}

export interface ExtraListener {
  /**
   * Closes the listener's connections. Later connections are accepted, and wait unanswered for
   * `close`.
   */
  disconnect(): void;
  close(): void;
}

type TcpAddress = Exclude<Address, { readonly path: string }>;

/**
 * By listener: its further ports, and for each further host the function that opens a port there.
 */
const furtherPorts = new Map<string, Set<number>>();
const furtherHosts = new Map<string, Set<(port: number) => Promise<void>>>();

/** Also accepts connections on the same ports of `host`. */
export async function acceptAlsoAt(address: TcpAddress, host: string): Promise<ExtraListener> {
  const key = renderAddress(address);
  const extras: ExtraListener[] = [];
  const hosts = furtherHosts.getOrInsert(key, new Set());
  const open = async (port: number) => {
    const extra = forwardTo(key);
    await systemNet.listen(extra.server, { host, port });
    if (hosts.has(open)) extras.push(extra);
    else extra.close();
  };
  const end = (how: keyof ExtraListener) => {
    hosts.delete(open);
    for (const extra of extras) extra[how]();
  };
  hosts.add(open);
  try {
    for (const port of [address.port, ...(furtherPorts.get(key) ?? [])]) await open(port);
  } catch (error) {
    end('close');
    throw error;
  }
  return { disconnect: () => end('disconnect'), close: () => end('close') };
}

/** Also accepts connections at `port`, on every host of the listener. */
export async function acceptAlsoAtPort(
  net: Net,
  address: TcpAddress,
  port: number,
): Promise<Pick<ExtraListener, 'close'>> {
  const key = renderAddress(address);
  const { server } = forwardTo(key);
  await net.listen(server, { host: address.host, port });
  const ports = furtherPorts.getOrInsert(key, new Set()).add(port);
  // The further port's open connections end with the listener, which lets their requests finish.
  const close = () => {
    ports.delete(port);
    server.close();
  };
  try {
    await Promise.all([...(furtherHosts.get(key) ?? [])].map((open) => open(port)));
  } catch (error) {
    close();
    throw error;
  }
  return { close };
}

/** Reports the connections that this thread's listener accepts, until the result is called. */
export function watchConnections(
  address: Address,
  accepted: (socket: nodeNet.Socket) => void,
): () => void {
  const server = listeners.get(renderAddress(address))?.prependListener('connection', accepted);
  return () => void server?.off('connection', accepted);
}

/** A server that passes its connections to the listener of an address. */
function forwardTo(key: string): ExtraListener & { readonly server: nodeNet.Server } {
  const sockets = new Set<nodeNet.Socket>();
  let isForwarding = true;
  const extra = nodeNet.createServer({ noDelay: true, pauseOnConnect: true }, (socket) => {
    const server = listeners.get(key);
    if (server === undefined || sockets.size >= server.maxConnections) return void socket.destroy();
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    if (!isForwarding) return;
    socket.allowHalfOpen = Reflect.get(server, 'allowHalfOpen') === true;
    server.emit('connection', socket);
    if (Reflect.get(server, 'pauseOnConnect') !== true) socket.resume();
  });
  const disconnect = () => {
    isForwarding = false;
    for (const socket of sockets) socket.destroy();
  };
  const close = () => {
    extra.close();
    disconnect();
  };
  return { server: extra, disconnect, close };
}

/** Creates again this thread's unix sockets in `folder` whose files were deleted. */
export async function restoreSockets(folder: string): Promise<void> {
  for (const [key, server] of listeners) {
    const path = server.address();
    if (typeof path !== 'string' || dirname(path) !== folder || fs.existsSync(path)) continue;
    if (!server.listening) continue;
    const extra = forwardTo(key);
    await once(extra.server.listen({ path }), 'listening');
    server.once('close', extra.close);
    fs.chmodSync(path, ownerOnly);
  }
}

const ownerOnly = 0o600;

/** `Net.listenPrivately` on this system. */
export async function listenPrivately(server: nodeNet.Server, path: string): Promise<void> {
  fs.rmSync(path, { force: true });
  await systemNet.listen(server, { path });
  fs.chmodSync(path, ownerOnly);
}

export function listenFailure(error: unknown, address: Address): Failure {
  const options = { facts: { address: renderAddress(address) }, cause: error };
  const systemCode = systemCodeOf(error);
  if (systemCode === 'EADDRINUSE') {
    const message = 'Another program uses this address. Stop it or choose another port';
    return new Failure('conflict', 'address-in-use', message, options);
  }
  if (systemCode === 'EACCES') {
    const message = 'No permission to listen on this address. Choose a port above 1023';
    return new Failure('denied', 'address-denied', message, options);
  }
  const message = 'Cannot listen on this address. Check that it belongs to this host';
  return new Failure('unreachable', 'cannot-listen', message, options);
}

/** Fails with `address-in-use`, so that a conflict is reported before anything starts. */
export async function ensureFree(net: Net, address: Address): Promise<void> {
  // A client that is already polling the port must not keep the probe from closing.
  const probe = nodeNet.createServer((socket) => socket.resetAndDestroy());
  await net.listen(probe, address);
  await new Promise<void>((resolve) => probe.close(() => resolve()));
}
