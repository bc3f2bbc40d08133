/**
 * The protocols of the cluster port. A client selects one by ALPN in its TLS handshake.
 *
 *   pileus-host/1         a compute host, which serves calls for its hypervisor and network
 *   pileus-nbd/1          a guest's disk, to the gateway
 *   pileus-ovn/1          a host's ovn-controller, to OVN's southbound database, as its chassis
 *   http/1.1              a guest's metadata request
 *   pileus-node/1         a storage node or a further API node, which receives cluster maps
 *   pileus-join/1         a machine with a one-time token and no certificate yet
 *   pileus-renew/1        a storage node or compute host that renews its certificate
 *   pileus-member/1       another member (`members/mesh/`)
 *   pileus-member-join/1  a machine with a member's token
 */
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { nodeServerName } from '#wire';

export const alpn = {
  host: 'pileus-host/1',
  nbd: 'pileus-nbd/1',
  ovn: 'pileus-ovn/1',
  http: 'http/1.1',
  member: 'pileus-member/1',
  memberJoin: 'pileus-member-join/1',
  node: 'pileus-node/1',
  join: 'pileus-join/1',
  renew: 'pileus-renew/1',
} as const;

/** For this TLS server name, the port presents the member's own certificate. */
export const memberServerName = 'member.pileus.internal';

export const metadataPath = '/metadata';

export interface KnownHost {
  readonly name: string;
  readonly tunnel: string;
}

/** A connection whose certificate has been checked. */
export interface HostConnection {
  readonly host: KnownHost;
  readonly protocol: string;
  /** Set for a member. The controller then looks its host up. */
  readonly memberId?: string;
  /** Where a compute-only host connects from. */
  readonly address?: string | undefined;
}

/** The control plane's side of the port of compute hosts. */
export interface HostSessions {
  /** The compute host that was last given the certificate with this fingerprint. */
  findHost(fingerprint: string): Promise<KnownHost | undefined>;
  takeHost(connection: HostConnection, socket: Duplex): void;
}

export interface ClusterPort {
  readonly host: string;
  readonly port: number;
}

export function tlsTo({ host, port }: ClusterPort, authority: string): ConnectionOptions {
  return { host, port, ca: authority, servername: nodeServerName, minVersion: 'TLSv1.3' };
}
