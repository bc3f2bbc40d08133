/** Joined regions, as the data plane of each member sees them. Nothing here is loaded until the cloud invites or joins a region. */
import type { Cluster } from '#cluster';
import type { Undo } from '#common';
import type { DataFolder } from '#membership/data-folder';
import type { ObjectService } from '#objects';
import type { RoleContext } from '../roles/context.ts';
import type { Gateway } from '../roles/gateway.ts';
import type { ControlPlane, DataPlane } from '../roles/plane-interfaces.ts';

export interface Region {
  /** As in the Keystone catalog. It never changes. */
  readonly name: string;
  /** New each time the region joins. Cursors and confirmations of an earlier ID are void. */
  readonly id: string;
}

export interface RemovedRegion extends Region {
  /** The region that removed it, and that takes over what it was the home of. */
  readonly successor: string;
}

export interface CallOptions {
  /** For small calls that a client waits for: they use a connection of their own and are exempt from the bandwidth limit. */
  readonly urgent?: boolean;
}

/** How far one bucket, volume or other resource has been replicated to one peer. */
export interface Lag {
  readonly region: string;
  /** `bucket`, `volume` or `identity`. */
  readonly kind: string;
  readonly name: string;
  /** Everything that this region acknowledged before this time, by its own clock, is at the peer. The lag is the time since. */
  readonly syncedUntilUs: number;
  readonly pendingObjects?: number;
  readonly pendingBytes?: number;
  /** Why it makes no progress. */
  readonly error?: string;
}

export interface Regions {
  readonly self: Region;
  /** The other regions, in order of joining. */
  list(): readonly Region[];
  removed(): readonly RemovedRegion[];
  /** Called when `list`, `isReachable` or `isSender` changes. Returns a function that unsubscribes. */
  follow(listener: () => void): () => void;
  isReachable(region: string): boolean;
  /**
   * Whether this member holds the lease to run the region's background transfers. It passes to another member about 10 s after
   * a death. It is not a fence: two members may both believe so for a moment.
   */
  isSender(): boolean;
  /**
   * `calls` returns a plain object of async functions. Arguments and results are plain data and Buffers, at most 32 MiB each way.
   * A thrown `Failure` keeps its kind, code and facts.
   */
  offer<Calls extends object>(service: string, calls: (from: Region) => Calls): void;
  /**
   * Calls go to one living member of the peer, concurrently, and take one round trip. They fail `unreachable` (region-unreachable)
   * within about 6 s of silence, and at once from then on. They are never retried. Keep about 16 MiB in flight to fill a link.
   */
  of<Calls extends object>(region: string, service: string, options?: CallOptions): Calls;
  /** Polled about once a second, on the sender only. An idle source must advance `syncedUntilUs` too. */
  addLag(source: () => Promise<readonly Lag[]>): void;
}

export interface RegionContext {
  readonly regions: Regions;
  readonly folder: DataFolder;
  readonly salt: Buffer;
  readonly cluster: Cluster;
  readonly objects: ObjectService;
  readonly gateway: Gateway;
  readonly data: DataPlane;
  readonly control: () => ControlPlane;
  readonly context: RoleContext;
}

/** Opened on every member before the link listens: at startup, or when the cloud first invites or joins. */
export type RegionRole = (region: RegionContext, opened: Undo) => Promise<void>;
