/** The controller's side of network functions, as resources and other modules use it. See docs/network-functions.md. */
import type { AnyTransaction } from '#cloud/state';
import type { Document, FixedIp, HostRoute } from '../model/documents.ts';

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
  /** Gives each instance the device `backplane`, whose frames reach the instance on the host of this port. */
  readonly backplaneTo?: string;
}

/** A private link to a router: the device `transit`. */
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
  /** On different hosts that reach the ports' networks. Replicas for which there is no host wait without one. */
  | { readonly replicas: number }
  /** One instance on each host to which one of these ports is bound. It has no ports of its own. */
  | { readonly besidePorts: readonly string[] };

/** No security group applies to the port, and the port API cannot change it. */
export interface PortDeclaration {
  /** The device's name, at most 15 of `a-z0-9-`. A port keeps its addresses while its name and subnets stay. */
  readonly device: string;
  /** Of one network; one address in each. */
  readonly subnetIds: readonly string[];
  /** Default routes through the subnets' gateways, and their host routes. At most one port for each IP version. */
  readonly isDefaultRoute?: boolean;
  readonly routes?: readonly HostRoute[];
  /** Further addresses or prefixes that it may send from and receive for. */
  readonly allowedAddresses?: readonly string[];
}

/** The document of kind `function`, which renderers find in `model.function`. */
export interface NetworkFunction extends Document, Omit<FunctionDeclaration, 'projectId'> {
  /** Counts the changes of the declaration. */
  readonly version: number;
  readonly instances: readonly FunctionInstance[];
}

export interface FunctionInstance {
  readonly id: string;
  /** Empty while it has none. */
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
  /** The last `Observation.state`; undefined while no daemon answers. It comes from a host, so check its shape. */
  readonly state: unknown;
}

export interface FunctionStatus extends Pick<InstanceStatus, 'phase' | 'reason'> {
  /** Those that have a host. */
  readonly instances: readonly InstanceStatus[];
}

export interface FunctionHooks {
  /** The spec for the hosts, with its secrets. Called once for each version; a failure is the function's error, and is retried. */
  resolve?(stored: NetworkFunction): Promise<unknown>;
  /** The phase or state of an instance has changed. */
  changed?(stored: NetworkFunction, status: FunctionStatus): Promise<void> | void;
  /** In order and at least once. A host keeps the newest 1,000 of each instance while the controller is away. */
  events?(stored: NetworkFunction, events: readonly unknown[], host: string): Promise<void>;
}

export interface NetworkFunctions {
  /** Creates or updates it, with its ports, in the caller's transaction. An unchanged declaration changes nothing. */
  put(tx: AnyTransaction, declaration: FunctionDeclaration): Promise<NetworkFunction>;
  /** Deletes it and its ports at once, even while its hosts are down. Idempotent. */
  remove(tx: AnyTransaction, key: FunctionKey): Promise<void>;
  /** Replaces the instances with new ones that have the same ports. */
  rebuild(tx: AnyTransaction, key: FunctionKey): Promise<void>;
  /** By owner ID. Within a transaction, pass it. */
  find(
    kind: string,
    ownerIds: readonly string[],
    tx?: AnyTransaction,
  ): Promise<ReadonlyMap<string, NetworkFunction>>;
  /** From memory. `error` if an instance has failed or no host can run it; else `pending` if an instance is. */
  status(stored: NetworkFunction): FunctionStatus;
  /** Required once for each kind, even without hooks. Until then, hosts keep its instances as they are. */
  register(kind: string, hooks: FunctionHooks): void;
}
