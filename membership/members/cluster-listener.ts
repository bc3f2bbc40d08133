/**
 * The listener of the cluster port, with mutual TLS. It runs in the data plane, so nodes and
 * guests' disks stay connected while the control plane is down. A host is identified by its
 * certificate, and a compromised host cannot reach the servers of other hosts.
 */
import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  createServer,
  type PeerCertificate,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from 'node:tls';
import { type Address, type Clock, type Logger, messageOf, type Net } from '#common';
import {
  AcceptedConnections,
  isRevoked,
  isTrustedPeer,
  lastingFingerprint,
  type TlsIdentity,
} from '#wire';
import { alpn, type HostSessions, memberServerName } from '../cluster-port.ts';
import type { MemberSlot } from './member-slot.ts';

export interface ListenerParts {
  readonly net: Net;
  readonly clock: Clock;
  readonly address: Address;
  readonly log: Logger;
  /** Renewed in place. */
  readonly tls: TlsIdentity;
  /** Renews the certificate of a node or host. */
  renew(certificate: string): Promise<string>;
  readonly gateway: { serveHost(host: string, stream: Duplex): void };
  readonly control: HostSessions;
  readonly members?: MemberSlot | undefined;
  /** Handles the cluster's nodes, and machines that join as nodes. */
  readonly nodes: {
    welcome(socket: TLSSocket): Promise<void>;
    admit(socket: TLSSocket): Promise<void>;
    isNode(certificate: PeerCertificate): boolean;
  };
}

const handshakeMs = 10_000;
const connectionsMax = 4_096;

export class HostsListener {
  private readonly parts: ListenerParts;
  /** Every connection, with the name of its host once that is known. */
  private readonly sockets = new Map<Socket, string>();
  private readonly accepted: AcceptedConnections;
  private listening: Promise<Server> | undefined;

  constructor(parts: ListenerParts) {
    this.parts = parts;
    this.accepted = new AcceptedConnections(parts.tls);
  }

  /** May be called again, and then makes a new attempt if the last one failed. */
  async listen(): Promise<void> {
    this.listening ??= this.open().catch((error: unknown) => {
      this.listening = undefined;
      throw error;
    });
    await this.listening;
  }

  /** Closes the connections of a host that has lost its access. */
  dismiss(name: string): void {
    for (const [socket, whose] of this.sockets) if (whose === name) socket.destroy();
  }

  async close(): Promise<void> {
    (await this.listening)?.close();
    for (const socket of this.sockets.keys()) socket.destroy();
  }

  private async open(): Promise<Server> {
    const { tls } = this.parts;
    const material = (): SecureContextOptions => ({
      key: tls.key,
      // The chain includes the CA, so that a joining machine can compare it with its token.
      cert: `${tls.certificate}\n${tls.authority}`,
      ca: tls.authority,
      minVersion: 'TLSv1.3',
    });
    let shown = material().cert;
    const server = createServer(
      {
        ...material(),
        requestCert: true,
        // A joining machine has no certificate yet. `lead` rejects all other such clients.
        rejectUnauthorized: false,
        handshakeTimeout: handshakeMs,
        SNICallback: (name, done) =>
          done(
            null,
            name === memberServerName ? this.parts.members?.hooks()?.secureContext() : undefined,
          ),
        ALPNProtocols: Object.values(alpn),
      },
      (socket) => this.take(socket),
    );
    server.prependListener('connection', () => {
      if (shown !== material().cert) server.setSecureContext(material());
      shown = material().cert;
    });
    server.maxConnections = connectionsMax;
    server.on('tlsClientError', (error) =>
      this.parts.log.debug({ err: error }, 'a TLS handshake on the cluster listener failed'),
    );
    await this.parts.net.listen(server, this.parts.address);
    return server;
  }

  private take(socket: TLSSocket): void {
    this.sockets.set(socket, '');
    socket.once('close', () => this.sockets.delete(socket));
    socket.on('error', () => socket.destroy());
    this.lead(socket).catch((error: unknown) => {
      const host = this.sockets.get(socket);
      this.parts.log.warn(
        { host },
        `a connection to the cluster listener failed: ${messageOf(error)}`,
      );
      socket.destroy();
    });
  }

  /** Routes a connection by its protocol and its certificate. */
  private async lead(socket: TLSSocket): Promise<void> {
    const { nodes, gateway, control, members, tls, clock } = this.parts;
    if (socket.alpnProtocol === alpn.join) return await nodes.admit(socket);
    if (socket.alpnProtocol === alpn.memberJoin && members !== undefined)
      return await members.admit(socket);
    const member = socket.alpnProtocol === alpn.member ? members?.hooks() : undefined;
    // The mesh answers a removed member's heartbeats, by which it learns of its removal.
    const isRefused = member === undefined && isRevoked(socket, tls);
    if (isRefused || !isTrustedPeer(socket, { authority: tls.authority, clock })) {
      socket.destroy();
      return;
    }
    this.accepted.add(socket);
    if (member !== undefined) return member.take(socket);
    if (socket.alpnProtocol === alpn.node) return await nodes.welcome(socket);
    const certificate = socket.getPeerCertificate();
    const { raw } = certificate;
    const isRenewal = socket.alpnProtocol === alpn.renew;
    const renew = async () =>
      void socket.resume().end(await this.parts.renew(new X509Certificate(raw).toString()));
    if (isRenewal && nodes.isNode(certificate)) return await renew();
    const host = raw === undefined ? undefined : await control.findHost(lastingFingerprint(raw));
    if (host === undefined || socket.destroyed) {
      socket.destroy();
      return;
    }
    if (isRenewal) return await renew();
    this.sockets.set(socket, host.name);
    const protocol = String(socket.alpnProtocol);
    const address = socket.remoteAddress?.replace(/^::ffff:/, '');
    if (protocol !== alpn.nbd) return control.takeHost({ host, protocol, address }, socket);
    gateway.serveHost(host.name, socket);
  }
}
