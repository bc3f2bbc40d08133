/** The interfaces between the link and its users in the data plane. */

export interface Region {
  /** The name in the Keystone catalog. It never changes. */
  readonly name: string;
  /** New each time the region joins. Cursors and confirmations of an earlier ID are void. */
  readonly id: string;
  /**
   * Empty at first. The epoch changes each time the region is found to have been rolled back, which
   * voids all cursors and confirmations about what the region has. Only equality has a meaning.
   */
  readonly epoch: string;
}

export interface LocalRegion extends Region {
  /**
   * A time by this region's clock at or before the snapshot to which it was last rolled back, or 0.
   * The peers may never have seen its writes after that time.
   */
  readonly wentBackToUs: number;
}

/** Identify a removed region by `id`: a joined region may have the same name. */
export interface RemovedRegion extends Omit<Region, 'epoch'> {
  /** The region that becomes the home of the removed region's resources. */
  readonly successor: string;
  /** The time of the removal, by the clock of the region that made it. */
  readonly atUs: number;
}

export interface CallOptions {
  /**
   * For small calls that a client waits for: a separate connection, with no bandwidth limit. Such
   * calls are not witnessed: see `Regions.witness`.
   */
  readonly urgent?: boolean;
}

/** How far one bucket, volume or other resource has been replicated to one peer. */
export interface Lag {
  readonly region: string;
  /** `bucket`, `volume` or `identity`. */
  readonly kind: string;
  readonly name: string;
  /**
   * Everything that this region acknowledged before this time, by its own clock, is at the peer.
   * The lag is the time since.
   */
  readonly syncedUntilUs: number;
  readonly pendingObjects?: number;
  readonly pendingBytes?: number;
  /** Why replication makes no progress. */
  readonly error?: string;
  /**
   * Why `syncedUntilUs` cannot be trusted, such as a missing sender or a failed comparison, with
   * the remedy. An unreachable peer is no reason: the lag then grows.
   */
  readonly unknown?: string;
  /** When the last successful comparison with the peer began. */
  readonly verifiedAtUs?: number;
}

export interface ComparisonRequest {
  /** The peer. */
  readonly region: string;
  /** One resource, by its name in `Lag` or as an operator would give it. Otherwise all. */
  readonly name?: string | undefined;
  /**
   * The comparison needs to find only what a rollback can cause, and may leave out a check of all
   * content.
   */
  readonly isRefill?: boolean | undefined;
}

export interface ComparedResource {
  /** The resource's name, as in `Lag`. */
  readonly name: string;
  /** How many objects, extents or rows differed. */
  readonly differences: number;
  /** Why the resource could not be compared or repaired, with the remedy. */
  readonly error?: string;
}

/**
 * Compares resources of one kind with a peer, and repairs what differs. A result without `error`
 * means that the peer now has everything that this region had at the start, whoever wrote it. The
 * link runs it in both regions, and only when the peer is reachable.
 */
export type Comparison = (
  request: ComparisonRequest,
  run: { readonly signal: AbortSignal; progress(done: number, total: number): void },
) => Promise<readonly ComparedResource[]>;

/** The state of the link, for its users in the control plane. */
export interface RegionsView {
  readonly self: string;
  readonly selfId: string;
  readonly epoch: string;
  readonly isRefilling: boolean;
  readonly home: string;
  /** In order of joining. */
  readonly peers: readonly (Region & { readonly isReachable: boolean })[];
  /** The names of removed regions that no joined region has now. */
  readonly removed: readonly string[];
  readonly removedRegions: readonly RemovedRegion[];
}

export interface Regions {
  readonly self: LocalRegion;
  /** The other regions, in order of joining. */
  list(): readonly Region[];
  removed(): readonly RemovedRegion[];
  /**
   * `listener` runs when `list`, an epoch, `isReachable`, `isRefilling` or `isSender` changes. The
   * result unsubscribes.
   */
  follow(listener: () => void): () => void;
  /** A peer becomes reachable only after each has checked the other for a rollback. */
  isReachable(region: string): boolean;
  /**
   * This region was rolled back, and some peer has not finished refilling it. Until then it must
   * not purge, erase or decide from its own state.
   */
  isRefilling(): boolean;
  /**
   * Like `isRefilling`, but until this region's own comparisons have succeeded too. Until then it
   * may have data that the peers have deleted. `follow` reports a change.
   */
  isStale(): boolean;
  /**
   * Once this resolves, a rollback of either region to before the call changes its epoch. Calls
   * that are not urgent do this for the called region before they return.
   */
  witness(region: string): Promise<void>;
  /**
   * Whether this member holds the lease for the region's background transfers. Another member takes
   * over about 10 s after a crash. The lease is not a fence: two members may overlap briefly.
   */
  isSender(): boolean;
  /**
   * `calls` returns a plain object of async functions. Arguments and results are plain data and
   * Buffers, at most 32 MiB each way. A thrown `Failure` keeps its kind, code and facts.
   */
  offer<Calls extends object>(service: string, calls: (from: Region) => Calls): void;
  /**
   * Calls go to one living member of the peer, concurrently, and take one round trip. They fail
   * `unreachable` (region-unreachable) within about 6 s of silence, and at once from then on. They
   * are never retried. Keep about 16 MiB in flight to fill a link.
   */
  of<Calls extends object>(region: string, service: string, options?: CallOptions): Calls;
  /** Polled every second on the sender. An idle source must advance `syncedUntilUs` too. */
  addLag(source: () => Promise<readonly Lag[]>): void;
  /** Runs for `pileus region verify`, before a removal, and as the refill after a rollback. */
  addComparison(kind: string, compare: Comparison): void;
}

/** A resource of a joining region that was renamed, because its name was taken. */
export interface FormerName {
  readonly kind: string;
  readonly name: string;
  readonly new_name: string;
}

/** The calls to the identity service that joining and removal need. */
export interface IdentityControl {
  /** Refuses changes until `endJoin`, and returns all rows. */
  beginJoin(): Promise<Buffer>;
  completeJoin(region: string, names: readonly FormerName[]): Promise<void>;
  endJoin(): Promise<void>;
  isFollowing(): Promise<boolean>;
  /** On identity's home: merges the rows of a joining region. */
  admit(admission: {
    region: string;
    tables: Buffer;
    leftAtUs: number | undefined;
  }): Promise<readonly FormerName[]>;
  handOver(region: string): Promise<void>;
}
