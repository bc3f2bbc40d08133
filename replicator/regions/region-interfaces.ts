/** The interfaces between the link and its users in the data plane. */

export interface Region {
  /** The name in the Keystone catalog. It never changes. */
  readonly name: string;
  /** New each time the region joins. Cursors and confirmations of an earlier ID are void. */
  readonly id: string;
}

export interface RemovedRegion extends Region {
  /** The region that becomes the home of the removed region's resources. */
  readonly successor: string;
}

export interface CallOptions {
  /** For small calls that a client waits for: a separate connection, with no bandwidth limit. */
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
}

export interface Regions {
  readonly self: Region;
  /** The other regions, in order of joining. */
  list(): readonly Region[];
  removed(): readonly RemovedRegion[];
  /** `listener` runs when `list`, `isReachable` or `isSender` changes. The result unsubscribes. */
  follow(listener: () => void): () => void;
  isReachable(region: string): boolean;
  /**
   * Whether this member holds the lease for the region's background transfers. Another member takes
   * over about 10 s after a crash. It is not a fence: two members may overlap briefly.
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
