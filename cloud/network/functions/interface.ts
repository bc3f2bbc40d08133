/** The controller's interface to network functions. See cloud/network/functions/DESIGN.md. */
import type { AnyTransaction } from '#core/state';
import type { Document, FixedIp, HostRoute } from '../model/document.ts';

export const functionOwner = 'network:function';

export interface FunctionDeclaration {
  /** The resource that it serves, which has at most one function of each kind. */
  readonly ownerId: string;
  /** A key of `host/functions/kinds.ts`. */
  readonly kind: string;
  readonly projectId: string;
  /** JSON, stored in the clear: secrets are added by `FunctionHooks.resolve`. */
  readonly spec: unknown;
  /** Each replica gets these ports. The caller has checked that the project may use the subnets. */
  readonly ports: readonly PortDeclaration[];
  readonly placement: Placement;
  /** For a single replica that forwards packets. */
  readonly transit?: Transit;
  /** Adds a `backplane` device to each instance. Its frames reach this port's host. */
  readonly backplaneTo?: string;
}

export interface Transit {
  readonly routerId: string;
  /** Below 4,096, and unique among the router's functions. */
  readonly slot: number;
  /** The function reaches these through the router. */
  readonly localPrefixes: readonly string[];
  /** The router reaches these through the function. */
  readonly remotePrefixes: readonly string[];
}

export type FunctionKey = Pick<FunctionDeclaration, 'kind' | 'ownerId'>;

export type Placement =
  /** On distinct hosts that reach the ports' networks. Surplus replicas wait for a host. */
  | { readonly replicas: number }
  /** One instance on each host to which one of these ports is bound. It has no ports of its own. */
  | { readonly besidePorts: readonly string[] };

/** No security group applies to the port, and the port API cannot change it. */
export interface PortDeclaration {
  /** Up to 15 of `a-z0-9-`. A port keeps its addresses while device and subnets are unchanged. */
  readonly device: string;
  /** Subnets of one network. The port gets one address in each. */
  readonly subnetIds: readonly string[];
  /** Use the subnets' gateways and host routes. At most one such port per IP version. */
  readonly isDefaultRoute?: boolean;
  readonly routes?: readonly HostRoute[];
  /** Further addresses or prefixes that it may send from and receive for. */
  readonly allowedAddresses?: readonly string[];
}

export interface NetworkFunction extends Document, Omit<FunctionDeclaration, 'projectId'> {
  readonly version: number;
  readonly instances: readonly FunctionInstance[];
}

export interface FunctionInstance {
  readonly id: string;
  /** Empty while the instance is unscheduled. */
  readonly host: string;
  /** In the order of the declaration. They move with the instance. */
  readonly ports: readonly { readonly id: string; readonly fixedIps: readonly FixedIp[] }[];
}

export interface InstanceStatus extends FunctionInstance {
  /** `active`: the newest version is applied and the ports are up. */
  readonly phase: 'pending' | 'active' | 'error';
  /** The cause and remedy of an error, or what a pending instance waits for. */
  readonly reason: string | undefined;
  /** Whether a daemon serves some version, possibly an earlier one. */
  readonly isServing: boolean;
  /** A daemon's counters are reset when this or the host changes. */
  readonly restarts: number;
  /** The last `Observation.state`, if a daemon responds. It comes from a host: validate it. */
  readonly state: unknown;
}

export interface FunctionStatus extends Pick<InstanceStatus, 'phase' | 'reason'> {
  /** Only instances that have a host. */
  readonly instances: readonly InstanceStatus[];
}

export interface FunctionResources {
  readonly memoryMib: number;
  /** May be a fraction. */
  readonly vcpus: number;
}

export interface FunctionHooks {
  /** A peer outside the cloud would take it for the original, so a restored copy runs none. */
  readonly isTunnel?: boolean;
  /** Adds secrets to the spec, once per version. A failure is reported and retried. */
  resolve?(stored: NetworkFunction): Promise<unknown>;
  changed?(stored: NetworkFunction, status: FunctionStatus): Promise<void> | void;
  /** Delivered in order, at least once. A disconnected host buffers 1,000 per instance. */
  events?(stored: NetworkFunction, events: readonly unknown[], host: string): Promise<void>;
}

export interface NetworkFunctions {
  /** Creates or updates the function and its ports. An unchanged declaration is a no-op. */
  put(tx: AnyTransaction, declaration: FunctionDeclaration): Promise<NetworkFunction>;
  /** Deletes the function and its ports at once, even while its hosts are down. Idempotent. */
  remove(tx: AnyTransaction, key: FunctionKey): Promise<void>;
  /** Replaces the instances with new ones that have the same ports. */
  rebuild(tx: AnyTransaction, key: FunctionKey): Promise<void>;
  /** Keyed by owner ID. Inside a transaction, pass that transaction. */
  find(
    kind: string,
    ownerIds: readonly string[],
    tx?: AnyTransaction,
  ): Promise<ReadonlyMap<string, NetworkFunction>>;
  /** `error` if an instance failed or has no possible host; else `pending` if any is pending. */
  status(stored: NetworkFunction): FunctionStatus;
  /** The sum of the limits of each host's instances, by host name. */
  usage(): ReadonlyMap<string, FunctionResources>;
  /** Places new instances only within this memory, by host name. Other hosts have no bound. */
  placeWithin(freeMemoryMib: () => Promise<ReadonlyMap<string, number>>): void;
  /** Required for each kind, even without hooks. Until then its instances are left unchanged. */
  register(kind: string, hooks: FunctionHooks): void;
}
