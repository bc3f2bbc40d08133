/**
 * What a connection to the port of nodes and compute hosts is for is said in its TLS handshake.
 *
 *   pileus-host/1   the host connects and is asked: its hypervisor and its network
 *   pileus-nbd/1    a disk of a guest that is there, to the gateway
 *   pileus-ovn/1    the host's ovn-controller, to OVN's southbound database, as its chassis and with a controller's rights
 *   http/1.1        a question of a guest that is there to its metadata address
 *   pileus-node/1   a storage node or another API node, which is told of the cluster's map
 *   pileus-join/1   a machine with a one-time token, and no certificate yet
 *   pileus-member/1        another member (`members/mesh/`)
 *   pileus-member-join/1   a machine with a member's token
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

/** Under this server name the port shows the member's own certificate. */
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
