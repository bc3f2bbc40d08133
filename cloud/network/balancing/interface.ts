/** The network's interface to the load balancer service. It uses the caller's transaction. */
import type { AnyTransaction } from '#core/state';
import type { Document, Subnet } from '../model/document.ts';

/** The kind of network function that serves proxied frontends. Its owner is the balancer. */
export const proxyKind = 'haproxy';

export interface Tenant {
  readonly projectId: string;
  readonly isAdmin: boolean;
}

export interface VipRequest extends Tenant {
  readonly balancerId: string;
  readonly networkId: string | null;
  readonly subnetId: string | null;
  readonly portId: string | null;
  readonly address: string | null;
}

export interface Vip {
  readonly networkId: string;
  readonly subnetId: string;
  readonly portId: string;
  readonly address: string;
  /** The user created the port, so it outlives the balancer. */
  readonly isAdopted: boolean;
  /** OVN cannot balance traffic from a physical network, so one proxy holds the address. */
  readonly isOnProxy: boolean;
}

export interface Target {
  readonly id: string;
  readonly address: string;
  readonly port: number;
  /** A target with weight 0 keeps its connections and gets no new ones. */
  readonly weight: number;
  readonly isBackup: boolean;
}

export interface Probe {
  readonly intervalS: number;
  readonly timeoutS: number;
  readonly rise: number;
  readonly fall: number;
}

export interface Frontend {
  readonly id: string;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** Which proxy instances get the traffic. Until one has this frontend, `targets` do. */
  readonly proxies: 'none' | 'one' | 'all';
  readonly targets: readonly Target[];
  readonly hash: 'connection' | 'source';
  /** OVN's own health check of the targets. */
  readonly probe: Probe | null;
  /** Empty allows every client. */
  readonly allowedCidrs: readonly string[];
}

export interface Forwarding {
  readonly frontends: readonly Frontend[];
  /** The version of the proxy function that matches these frontends. */
  readonly proxyVersion: number | null;
}

/** The document of kind `balancer`. It has the balancer's ID. */
export interface BalancedVip extends Document, Vip, Forwarding {
  /** Subnets in which its probes need a source address. */
  readonly probeSubnetIds: readonly string[];
}

export interface VipStatus {
  readonly phase: 'pending' | 'active' | 'error';
  readonly reason: string | undefined;
  /** Changes up to this time are in effect. */
  readonly appliedUs: number;
  /** By member ID. `unrouted`: OVN has no path to it. Absent until a health check completes. */
  readonly health: ReadonlyMap<string, 'up' | 'down' | 'unrouted'>;
  /** Open connections by the ID of a proxied frontend. */
  readonly connections: ReadonlyMap<string, number>;
}

export interface Balancing {
  claim(tx: AnyTransaction, request: VipRequest): Promise<Vip>;
  /** An unchanged forwarding changes nothing. */
  forward(tx: AnyTransaction, balancerId: string, forwarding: Forwarding): Promise<void>;
  release(tx: AnyTransaction, balancerId: string): Promise<void>;
  /** Undefined if it is missing, or if the tenant may not use it. */
  findSubnet(tx: AnyTransaction, id: string, tenant: Tenant): Promise<Subnet | undefined>;
  /** The subnets in which OVN can forward to its members. */
  routedSubnets(tx: AnyTransaction, balancerId: string): Promise<readonly Subnet[]>;
  status(balancerIds: readonly string[]): Promise<ReadonlyMap<string, VipStatus>>;
  refresh(): void;
}
