/** The interface for replicated rows, on which objects and volumes are built. */
import type { Fence, Version } from '#wire';
import type { Placement } from './placement.ts';

export interface RowRef {
  readonly table: string;
  readonly partition: string;
  readonly sort: string;
  /** Set while rows move from `partition` to another partition key. */
  readonly passage?: RowMove;
  /** Devices with a higher epoch reject the operation as `denied` row-fenced. */
  readonly fence?: Fence | undefined;
  /** The minimum epoch of written versions. A write adopts the row's epoch if that is higher. */
  readonly epoch?: number | undefined;
}

/**
 * The steps of a row move (objects/shards/DESIGN.md). Processes may be at most one step apart.
 *
 * - `detect`: writes go to the old shard, by compare-and-set, which detects a moved row.
 * - `seal`: before a write to the new shard, the old row is marked, even if it does not exist.
 * - `carry`: no process writes to the old shard, so only existing rows need a marker.
 */
export type RowMoveStep = 'detect' | 'seal' | 'carry';

export interface RowMove {
  readonly to: string;
  readonly step: RowMoveStep;
  /** `RowRef.epoch` in the new shard. */
  readonly epoch?: number | undefined;
}

/** Partition keys whose rows are listed as one. */
export interface ListedShards {
  readonly partitions: readonly string[];
  /** The shards that rows are leaving. All rows up to and including `after` have moved. */
  readonly leaving?: { readonly partitions: readonly string[]; readonly after: string };
}

/** A row's content. Do not modify its buffers: a slow replica may read them after the write. */
export interface RowValue {
  readonly meta: Buffer;
  /** The row's contribution to its partition key's `bytes`. */
  readonly bytes: number;
  /** The inline body, or empty. A lent body may be returned as soon as the write has settled. */
  readonly body: Buffer;
  /**
   * Set if no stored row protects some of the blobs that the row refers to (`held-references.ts`).
   */
  readonly heldSinceUs?: number | undefined;
}

/** A row as returned by a read, never a tombstone. */
export interface StoredRow {
  readonly sort: string;
  readonly version: Version;
  readonly meta: Buffer;
  readonly bytes: number;
  readonly bodyLength: number;
  /** Present if it was requested and `bodyLength` > 0. It may be lent. */
  readonly body?: Buffer;
}

export interface RowLookup {
  readonly row: StoredRow | undefined;
  /** Available until the tombstone is purged. */
  readonly deletedAs: Version | undefined;
}

/** An attempt of a write whose outcome is not known yet. It may still become visible. */
export interface OpenAttempt {
  /** The shard that the attempt was sent to. */
  readonly partition: string;
  readonly version: Version;
  readonly deletes: boolean;
  /** The row that the attempt replaces, which only a conditional attempt knows. */
  readonly previous: StoredRow | undefined | 'unknown';
  /** The placement and the monotonic time at the attempt's start. */
  readonly placement: Placement;
  readonly startedMs: number;
  /**
   * As in `AttemptOutcome`. These devices are asked last, so that the others discard the attempt.
   */
  readonly acceptedBy: readonly number[] | undefined;
  /** Set once the outcome is known. */
  isClosed: boolean;
}

export interface RaisedFence {
  /** Resolves when all primaries have replied or failed: true if all have the fence. */
  readonly isComplete: Promise<boolean>;
}

/**
 * A write needs a majority of the primaries, and takes effect at most once. If it fails as
 * `unreachable` no-quorum, it may or may not take effect.
 */
export interface WriteOptions {
  /** Continues an `InterruptedWrite`, also in the row's new shard. */
  readonly resume?: OpenAttempt | undefined;
  /** Called whenever the write takes a version. An exception ends the write without a change. */
  readonly allow?: (version?: Version) => void;
  /** Part of a deletion or trim, so it may use a full device's reserve. Implied for tombstones. */
  readonly frees?: boolean;
}

export interface GetOptions {
  readonly body?: boolean;
  /**
   * Also asks the handoffs. Fails `conflict` if one has a newer row, and `unreachable` if one does
   * not answer.
   */
  readonly checksHandoffs?: boolean;
}

export interface UpdateOptions extends Pick<WriteOptions, 'resume'> {
  readonly frees?: boolean;
  /** The row with its body, as the caller has just read it. The first attempt needs no read. */
  readonly seen?: RowLookup;
  /** The caller has lost against another writer of the row, and will try again after a loss. */
  readonly hasLost?: boolean;
}

export interface PutAtOptions extends Pick<WriteOptions, 'allow' | 'frees'> {
  /** Every writer of this row under this version must write the same value. */
  readonly version: Version;
}

export interface WriteOutcome {
  readonly version: Version;
  /** The live row that the write has made obsolete, so that its blobs may be freed. */
  readonly previous: StoredRow | undefined;
  /**
   * A concurrent write replaced this write before it was stored. `previous` is then this write's
   * own row.
   */
  readonly isReplaced?: true;
  /** The reply was lost, or the replicas differed. A live row may have been replaced. */
  readonly isPreviousUnknown?: true;
}

/**
 * Computes a row's next value from the row and its body. It may be called again with a newer row,
 * and a successful update has applied the last result. An exception ends the update without a
 * change.
 *
 * `deletedAs` is the version of the row's tombstone, if any: `delete` keeps that tombstone, and
 * `delete-again` writes a new one. `ballot` is the version that the result would get.
 */
export type RowChange = (
  present: StoredRow | undefined,
  deletedAs: Version | undefined,
  ballot: Version,
) => RowValue | 'delete' | 'delete-again' | 'keep';

export interface UpdateOutcome {
  /** The row's version after the update. Undefined if there is no live row. */
  readonly version: Version | undefined;
  readonly changed: boolean;
  readonly previous: StoredRow | undefined;
}

export interface ListRequest {
  readonly table: string;
  readonly partition: string;
  readonly prefix?: string;
  /**
   * Groups names by their prefix up to and including the delimiter. The delimiter is searched after
   * `prefix`, and not after a NUL, which separates a name from its ID.
   */
  readonly delimiter?: string;
  /** Exclusive start (names > marker; in reverse, names < marker). */
  readonly marker?: string;
  /** Inclusive start, the alternative to `marker`. */
  readonly from?: string;
  /** Exclusive end (in reverse, names > endMarker). */
  readonly endMarker?: string;
  readonly reverse?: boolean;
  /** The number of rows and common prefixes together, 1 to 10,000. */
  readonly limit: number;
  /** Rows for which this is true are treated as absent, and produce no common prefix. */
  readonly skip?: (row: StoredRow) => boolean;
  /** The page may end early, with `stoppedAfter`, after this many deleted or skipped rows. */
  readonly skippedMax?: number;
  /** Devices return their tombstones, so that `skippedMax` bounds their work too. */
  readonly isDense?: boolean;
  /** The page may end early, after any entry, once its rows have this much metadata. */
  readonly bytesMax?: number;
  readonly spread?: ListedShards;
  readonly fence?: Fence | undefined;
}

export interface MoveRowsRequest {
  readonly table: string;
  readonly leaving: readonly string[];
  /** Exclusive start. Empty for the first page. */
  readonly after: string;
  readonly limit: number;
  /** The most rows that move concurrently. */
  readonly atOnceMax: number;
  readonly place: (sort: string) => { readonly from: string; readonly to: string };
  /** Tombstones older than the start of the move are not moved. */
  readonly deletedSinceUs: number;
}

export interface MovedRowsPage {
  readonly rows: number;
  /** The start of the next page. Undefined at the end. */
  readonly after?: string;
}

export type ListEntry =
  | { readonly row: StoredRow; readonly prefix?: never }
  | { readonly prefix: string; readonly row?: never };

export interface ListPage {
  readonly entries: readonly ListEntry[];
  /** True when at least one more entry follows, or the page ended early. */
  readonly more: boolean;
  /** The last sort key read, if the page ended at `skippedMax`. Such a page may have no entries. */
  readonly stoppedAfter?: string;
}

export interface PartitionTotals {
  readonly rows: number;
  readonly bytes: number;
}

/**
 * Failures, besides what a `RowChange` throws:
 *
 * - `unreachable` no-quorum, with each replica's error. A write may or may not take effect.
 * - `conflict` update-contended: a compare-and-set lost too often, and has changed nothing.
 * - `invalid` row-too-large.
 * - `busy` device-full: an `update` has changed nothing, but a `put` may have reached a device with
 *   space.
 */
export interface Tables {
  /** A linearizable read. Undefined for a missing or deleted row. */
  get(ref: RowRef, want?: GetOptions): Promise<StoredRow | undefined>;
  /** Like `get`, but distinguishes a deleted row from one that never existed. */
  lookUp(ref: RowRef, want?: { readonly body?: boolean }): Promise<RowLookup>;
  /** An unconditional write, acknowledged when a majority has it on disk. */
  put(ref: RowRef, value: RowValue, options?: WriteOptions): Promise<WriteOutcome>;
  /** Writes a tombstone, even if the row does not exist. */
  delete(ref: RowRef, options?: WriteOptions): Promise<WriteOutcome>;
  /**
   * Writes a value, or a tombstone for undefined, under a version read from another row. Any
   * process may repeat it. False if the row has a newer version or is moving: the caller then uses
   * `update`.
   */
  putAt(ref: RowRef, value: RowValue | undefined, options: PutAtOptions): Promise<boolean>;
  /** Reads the row, and writes the result of `change` if the row still has that version. */
  update(ref: RowRef, change: RowChange, options?: UpdateOptions): Promise<UpdateOutcome>;
  list(request: ListRequest): Promise<ListPage>;
  /** Totals of one partition key. They are exact, except for a large key under write load. */
  totals(table: string, partition: string, fence?: Fence): Promise<PartitionTotals>;
  /** Fails `unreachable` while reads of the partition key may miss a handed-off write. */
  checkHandoffs(table: string, partition: string, fence?: Fence): Promise<void>;
  /** Afterwards no operation of an older epoch reaches a majority for these partition keys. */
  raiseFence(
    fence: Fence,
    over: readonly Pick<RowRef, 'table' | 'partition'>[],
  ): Promise<RaisedFence>;
  /** Moves a page of rows, once all processes are at `carry`. Safe to repeat concurrently. */
  carry(request: MoveRowsRequest): Promise<MovedRowsPage>;
}

/** Another process cannot know the version that its result will get. */
export type RemoteChange = (
  present: StoredRow | undefined,
  deletedAs: Version | undefined,
) => ReturnType<RowChange>;

/** The subset of `Tables` that the control plane can call from another process. */
export interface Rows extends Pick<Tables, 'get'> {
  put(ref: RowRef, value: RowValue, options?: Omit<WriteOptions, 'allow'>): Promise<WriteOutcome>;
  delete(ref: RowRef, options?: Omit<WriteOptions, 'allow'>): Promise<WriteOutcome>;
  update(
    ref: RowRef,
    change: RemoteChange,
    options?: Pick<UpdateOptions, 'frees'>,
  ): Promise<UpdateOutcome>;
  list(request: Omit<ListRequest, 'skip'>): Promise<ListPage>;
}
