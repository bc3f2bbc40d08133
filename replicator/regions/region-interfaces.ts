/** Joined regions, as the data plane of each member sees them. */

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

/** A resource of a joining region that was renamed, because its name was taken. */
export interface FormerName {
  readonly kind: string;
  readonly name: string;
  readonly new_name: string;
}

/** What joining and leaving need of the identity service. */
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
