/** A node's listener. Over TLS one port serves both transports, selected by ALPN. */

import * as nodeNet from 'node:net';
import * as nodeTls from 'node:tls';
import {
  type Address,
  type Logger,
  listenPrivately,
  readInto,
  renderAddress,
  systemNet,
} from '#common';
import { createGrpcServer, type GrpcServer } from '../grpc/grpc-server.ts';
import { AcceptedConnections } from '../identity-changes.ts';
import { isRevoked, isTrustedPeer } from '../peer-certificate.ts';
import { alpnFramed, alpnGrpc, grpcMaterial, secretOf, tlsMaterial } from '../tls.ts';
import type { NodeTransport } from '../transport.ts';
import type { SocketTarget } from './dial.ts';
import { SocketTransport } from './socket-transport.ts';

export interface ListenParts extends SocketTarget {
  readonly log: Logger;
  readonly serve: (link: NodeTransport) => void;
  /** Lets the requests of a connection finish before it is closed for its certificates. */
  readonly drain?: (link: NodeTransport) => Promise<void>;
}

export interface Listener {
  readonly address: Address;
  leave(): void;
  /** Stops listening and destroys the remaining connections. */
  close(): Promise<void>;
}

/** For the last replies on a connection that is being closed. */
const flushMs = 1_000;
const protocolsOf = { auto: [alpnFramed, alpnGrpc], framed: [alpnFramed], grpc: [alpnGrpc] };

export async function listenSockets(parts: ListenParts): Promise<Listener> {
  const { address, log } = parts;
  const links = new Set<SocketTransport>();
  let grpcServer: GrpcServer | undefined;
  const grpcSockets = new Set<nodeNet.Socket>();
  const server = createServer(parts, links, (socket) => {
    grpcSockets.add(socket.once('close', () => grpcSockets.delete(socket)));
    grpcServer ??= createGrpcServer(parts);
    grpcServer.accept(socket);
  });
  server.maxConnections = parts.settings.connectionsMax;
  if ('path' in address) await listenPrivately(server, address.path);
  else await (parts.net ?? systemNet).listen(server, address);
  server.on('error', (error) => log.error({ err: error }, 'a listener for nodes failed'));
  server.on('drop', () => log.warn('rejected a node connection: too many are open'));
  const bound = server.address();
  const port = typeof bound === 'object' && bound !== null ? bound.port : 0;
  return {
    address: 'path' in address ? address : { ...address, port },
    leave: () => grpcServer?.leave(),
    close: async () => {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      for (const link of links) link.destroy();
      grpcServer?.close();
      // HTTP/2 would wait for a silent peer to close its end.
      for (const socket of grpcSockets) socket.destroy();
      await closed;
    },
  };
}

function createServer(
  parts: ListenParts,
  links: Set<SocketTransport>,
  acceptGrpc: (socket: nodeNet.Socket) => void,
): nodeNet.Server {
  const { transport } = parts.settings;
  const material = transport === 'grpc' ? grpcMaterial(parts.tls) : tlsMaterial(parts.tls);
  if (material === undefined && transport === 'grpc') return nodeNet.createServer(acceptGrpc);
  const { tls } = parts;
  if (material === undefined || tls === 'plaintext' || 'secret' in tls)
    return nodeNet.createServer({ noDelay: true, pauseOnConnect: true }, (accepted) => {
      const link = linkOf(parts, links, accepted);
      link.attach(accepted);
      readInto(accepted, link.socketReader);
      accepted.resume();
    });
  const options: nodeTls.TlsOptions = {
    ...material,
    noDelay: true,
    requestCert: true,
    // `isTrustedPeer` decides, before anything is read.
    rejectUnauthorized: false,
    handshakeTimeout: parts.settings.handshakeMs,
    ALPNProtocols: protocolsOf[transport],
  };
  const rejected = (err: unknown, { remoteAddress: from }: nodeTls.TLSSocket) =>
    parts.log.warn({ err, from }, 'rejected a connection from an unauthenticated peer');
  const accepted = new AcceptedConnections(tls);
  const server = nodeTls.createServer(options, (socket) => {
    const { authority } = tls;
    if (!isTrustedPeer(socket, { authority, clock: parts.clock }) || isRevoked(socket, tls)) {
      rejected(socket.authorizationError ?? 'its certificate was revoked', socket);
      return void socket.destroy();
    }
    if (transport === 'grpc' || socket.alpnProtocol === alpnGrpc) {
      accepted.add(socket);
      return acceptGrpc(socket);
    }
    const link = linkOf(parts, links, socket);
    accepted.add(socket, async () => {
      await parts.drain?.(link);
      socket.destroySoon();
      parts.clock.after(flushMs, () => socket.destroy());
    });
    link.attach(socket);
    // Otherwise Node allocates for every TLS record, which causes a full GC every 64 MiB.
    readInto(socket, link.socketReader);
  });
  let shown = material;
  // The caller renews the certificate in `tls` in place.
  server.prependListener('connection', () => {
    const now = tlsMaterial(parts.tls) ?? material;
    if (now.cert !== shown.cert || now.ca !== shown.ca) server.setSecureContext(now);
    shown = now;
  });
  server.on('tlsClientError', rejected);
  return server;
}

function linkOf(
  parts: ListenParts,
  links: Set<SocketTransport>,
  socket: nodeNet.Socket,
): SocketTransport {
  const { remoteAddress, remotePort } = socket;
  const peer =
    remoteAddress === undefined
      ? renderAddress(parts.address)
      : renderAddress({ host: remoteAddress, port: remotePort ?? 0 });
  const link = new SocketTransport({ ...parts, side: 'server', peer, secret: secretOf(parts.tls) });
  links.add(link);
  socket.once('close', () => links.delete(link));
  parts.serve(link);
  return link;
}
