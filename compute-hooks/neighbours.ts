/** What the compute service asks of its neighbours; `server/` hands them in. Their calls may be repeated with the same ids. */

import type { ImageSource, NewImage } from '#cloud/api';

export type { ServerVolumes } from '#cloud/api';

/** Volumes as the block gateway has them: disks of servers are volumes whose ids are those of their rows. */
export interface DiskEngine {
  create(wanted: {
    readonly id: string;
    readonly name: string;
    readonly project: string;
    readonly sizeBytes: number;
    readonly from?:
      | { readonly volume: string }
      | { readonly volume: string; readonly snapshot: string };
    readonly sealed?: boolean;
  }): Promise<{ readonly id: string; readonly sizeBytes: number }>;
  delete(
    id: string,
    options?: { readonly force?: boolean; readonly cascade?: boolean },
  ): Promise<void>;
  get(id: string): Promise<{ readonly durability: string }>;
  extend(id: string, sizeBytes: number): Promise<unknown>;
  /** Cuts the connections of those who have it open; they may come back at once, and lose nothing. */
  reconnect(id: string): void;
  snapshot(
    volume: string,
    wanted: { readonly id?: string; readonly name?: string },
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
  /** What the next holder of an attachment opens it by, while the present one still has it. */
  offerAttachment(volume: string, attachment: string): Promise<{ readonly exportName: string }>;
  /** One holder stays; the other's connections are cut and its secrets are worth nothing. */
  settleAttachment(volume: string, attachment: string, keep: 'next' | 'present'): Promise<void>;
}

export interface BootImage extends ImageSource {
  /** The read-only volume with its content; undefined while that is being made. */
  readonly volumeId: string | undefined;
  /** Its volume is a container's file system, whose blocks no user can have written. */
  readonly isContainer?: boolean;
}

export interface BootImages {
  /** `missing` when the token's owner may not see it, `conflict` when it is not active. */
  find(imageId: string, token: string): Promise<BootImage>;
  /** The read-only volume with its content; undefined while that is being made, `conflict` when there will be none. */
  volumeOf(imageId: string, wanted: { readonly isContainer: boolean }): Promise<string | undefined>;
  /** A queued image of the token's project. */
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
}

export interface ServiceQuestion {
  readonly token: string;
  readonly service: 'image' | 'volume' | 'network';
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Behind the service's endpoint. */
  readonly path: string;
  readonly body?: object | Buffer;
  /** What the bytes are, when they are not just bytes. */
  readonly type?: string;
  /** `volume 3.59`. */
  readonly version?: string;
}

export interface ServiceAnswer {
  readonly status: number;
  /** Empty when it was not JSON. */
  readonly body: Readonly<Record<string, unknown>>;
}

/** The other services by their own APIs, as whoever has the token: their rules, quotas and words hold. */
export interface ServiceCalls {
  call(question: ServiceQuestion): Promise<ServiceAnswer>;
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

/** Ports of the network service. */
export interface ServerPorts {
  networksFor(
    projectId: string,
  ): Promise<readonly { readonly id: string; readonly name: string }[]>;
  /** Fails `missing` for a network that the project may not use. */
  checkNetwork(projectId: string, networkId: string): Promise<void>;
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
  bind(portId: string, host: string): Promise<ServerPort>;
  /** The host that a live migration is moving it to. */
  bindNext(portId: string, host: string | undefined): Promise<ServerPort>;
  unbind(portId: string): Promise<void>;
  release(portId: string, deviceId: string): Promise<void>;
  get(portId: string): Promise<ServerPort>;
  list(wanted: {
    readonly servers: readonly { readonly id: string; readonly project_id: string }[];
  }): Promise<readonly ServerPort[]>;
  waitUp(portIds: readonly string[], signal: AbortSignal): Promise<void>;
}

/** Whether callers may still do what they could when something longer began. */
export interface Standings {
  stands(standing: string): Promise<boolean>;
  /** Returns how to stop. */
  onRevoked(listener: () => void): () => void;
}

/** What has gone through a guest's port since it was plugged in, as the guest sees it. */
export interface PortTraffic {
  readonly incomingBytes: number;
  readonly incomingPackets: number;
  readonly outgoingBytes: number;
  readonly outgoingPackets: number;
}

/** The network of one host. */
export interface HostNetwork {
  /** `off` until something needs it: nothing is plugged in then. */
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
    /** What the hypervisor's command must begin with, to be where the tap is. */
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
