/** The compute service's interfaces to other modules. Calls are idempotent for the same IDs. */

import type { ImageSource, NewImage } from '#core/api';
import type { AnyTransaction } from '#core/state';

export type { ServerVolumes } from '#core/api';

/** The block gateway. A server's disk is a volume with the ID of the disk's row. */
export interface DiskEngine {
  create(spec: {
    readonly id: string;
    readonly name: string;
    readonly project: string;
    /** The default is the size of the source. */
    readonly sizeBytes?: number;
    readonly from?: { readonly volume: string; readonly snapshot?: string };
  }): Promise<{ readonly id: string; readonly sizeBytes: number }>;
  delete(
    id: string,
    options?: { readonly force?: boolean; readonly cascade?: boolean },
  ): Promise<void>;
  get(id: string): Promise<{ readonly durability: string }>;
  extend(id: string, sizeBytes: number): Promise<unknown>;
  /** Closes the volume's connections. Clients may reconnect at once, and lose no data. */
  reconnect(id: string): void;
  snapshot(
    volume: string,
    spec: { readonly id?: string; readonly name?: string },
  ): Promise<unknown>;
  deleteSnapshot(volume: string, snapshot: string): Promise<void>;
  revert(volume: string, to: { readonly snapshot: string }, id: string): Promise<unknown>;
  attach(request: {
    readonly id?: string;
    readonly volume: string;
    readonly mode?: 'rw' | 'ro';
    readonly note?: string;
  }): Promise<{ readonly exportName: string; readonly mode: 'rw' | 'ro' }>;
  detach(volume: string, attachment: string, options?: { readonly force?: boolean }): Promise<void>;
  /** Returns an export for the attachment's next holder, while the present one keeps its own. */
  offerAttachment(volume: string, attachment: string): Promise<{ readonly exportName: string }>;
  /** Keeps one holder. The other's connections are closed and its credentials revoked. */
  settleAttachment(volume: string, attachment: string, keep: 'next' | 'present'): Promise<void>;
}

export interface BootImage extends ImageSource {
  /** The read-only volume with the image's disk. Undefined while it is being created. */
  readonly volumeId: string | undefined;
  /** Its volume is a container's file system, whose blocks no user can have written. */
  readonly isContainer?: boolean;
}

export interface BootImages {
  /** Fails with `missing` if the caller may not see it, and `conflict` if it is not active. */
  find(imageId: string, token: string): Promise<BootImage>;
  /** Undefined while the volume is being created. Fails with `conflict` if it cannot be. */
  volumeOf(
    imageId: string,
    options: { readonly isContainer: boolean },
  ): Promise<string | undefined>;
  create(image: NewImage, token: string): Promise<string>;
  fill(
    imageId: string,
    source: { readonly volume: string; readonly snapshot: string },
    options: { readonly isContainer: boolean },
  ): Promise<void>;
  abandon(imageId: string): Promise<void>;
}

export interface Projects {
  exists(id: string): Promise<boolean>;
  isAdmin(userId: string, projectId: string): Promise<boolean>;
}

export interface ServiceCallRequest {
  readonly token: string;
  readonly service: 'image' | 'volume' | 'network';
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Relative to the service's endpoint. */
  readonly path: string;
  readonly body?: object | Buffer;
  /** The content type of a `Buffer` body. */
  readonly type?: string;
  /** The microversion header, such as `volume 3.59`. */
  readonly version?: string;
  /** Makes a Neutron update conditional on this `revision_number`. */
  readonly revision?: number | undefined;
}

export interface ServiceCallResponse {
  readonly status: number;
  /** Empty if the response was not JSON. */
  readonly body: Readonly<Record<string, unknown>>;
}

/** Calls other services' APIs with the user's token, so their policies and quotas apply. */
export interface ServiceCalls {
  call(request: ServiceCallRequest): Promise<ServiceCallResponse>;
}

export interface FixedIp {
  readonly address: string;
  readonly subnetId: string;
  readonly cidr: string;
  readonly version: 4 | 6;
  readonly gateway?: string | undefined;
  readonly dnsServers: readonly string[];
  readonly hostRoutes: readonly { readonly destination: string; readonly nexthop: string }[];
  readonly dhcp: boolean;
  readonly ipv6AddressMode?: string | undefined;
  readonly floating?: readonly string[] | undefined;
}

export interface ServerPort {
  readonly id: string;
  readonly networkId: string;
  readonly networkName: string;
  readonly projectId: string;
  readonly name: string;
  readonly deviceId: string;
  readonly macAddress: string;
  readonly mtu: number;
  readonly up: boolean;
  readonly status: string;
  readonly host: string | undefined;
  readonly adopted: boolean;
  readonly securityGroups: readonly { readonly id: string; readonly name: string }[];
  readonly fixedIps: readonly FixedIp[];
}

export interface ServerPorts {
  networksFor(
    projectId: string,
  ): Promise<readonly { readonly id: string; readonly name: string }[]>;
  /** Fails with `missing` for a network that the project may not use. */
  checkNetwork(projectId: string, networkId: string): Promise<void>;
  /** Why a member may not choose this fixed IP, if so. */
  findAddressObjection(choice: {
    readonly projectId: string;
    readonly networkId: string;
    readonly address: string;
  }): Promise<string | undefined>;
  create(port: {
    readonly id?: string;
    readonly projectId: string;
    readonly networkId: string;
    readonly deviceId: string;
    readonly deviceOwner?: string;
    readonly fixedIps?: readonly { readonly subnetId?: string; readonly ipAddress?: string }[];
    readonly securityGroups?: readonly string[];
    readonly dnsName?: string;
    readonly host?: string;
  }): Promise<ServerPort>;
  adopt(
    portId: string,
    device: {
      readonly projectId: string;
      readonly deviceId: string;
      readonly deviceOwner?: string;
      readonly host?: string;
      readonly dnsName?: string;
    },
  ): Promise<ServerPort>;
  /** Takes an existing port in a request's transaction. Fails with `conflict` if it is in use. */
  claim(
    transaction: AnyTransaction,
    portId: string,
    device: { readonly projectId: string; readonly deviceId: string },
  ): Promise<void>;
  bind(portId: string, host: string): Promise<ServerPort>;
  /** Binds the port to the destination host of a live migration. */
  bindNext(portId: string, host: string | undefined): Promise<ServerPort>;
  unbind(portId: string): Promise<void>;
  release(portId: string, deviceId: string): Promise<void>;
  get(portId: string): Promise<ServerPort>;
  list(filter: {
    readonly servers: readonly { readonly id: string; readonly project_id: string }[];
  }): Promise<readonly ServerPort[]>;
  waitUp(portIds: readonly string[], signal: AbortSignal): Promise<void>;
}

/** Checks that a caller is still authorized for a long-running session. */
export interface AuthorizationChecks {
  isStillAuthorized(standing: string): Promise<boolean>;
  /** Returns a function that removes the listener. */
  onRevoked(listener: () => void): () => void;
}

/** A port's traffic since it was plugged in, from the guest's point of view. */
export interface PortTraffic {
  readonly incomingBytes: number;
  readonly incomingPackets: number;
  readonly outgoingBytes: number;
  readonly outgoingPackets: number;
}

export interface HostNetwork {
  /** `off` until the first use. No port is plugged in then. */
  status(): { readonly state: 'ready' | 'starting' | 'off' | 'missing' };
  ensure(signal?: AbortSignal): Promise<void>;
  plug(
    port: {
      readonly id: string;
      readonly macAddress: string;
      readonly mtu: number;
      readonly deviceId: string;
      readonly kind?: 'veth' | 'bridge';
    },
    options: { readonly uid?: number; readonly gid?: number },
  ): Promise<{
    readonly tap: string;
    readonly vnetHeader: boolean;
    readonly mtu: number;
    /** The prefix that runs the hypervisor's command in the tap's namespace. */
    readonly enter: readonly string[];
  }>;
  unplug(portId: string): Promise<void>;
  plugged(): Promise<
    readonly {
      readonly portId: string;
      readonly deviceId: string;
      readonly traffic?: PortTraffic;
    }[]
  >;
}
