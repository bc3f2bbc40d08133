/** Replicated rows: the interface that object service, volumes and the rest stand on. */
import type { Fence, Version } from '#wire';

export interface RowRef {
  readonly table: string;
  readonly partition: string;
  readonly sort: string;
  /** While rows move from `partition` to another one. */
  readonly passage?: Passage;
  /** Devices with a higher epoch in force refuse the operation: `denied` row-fenced. */
  readonly fence?: Fence | undefined;
  /** The lowest epoch of the versions that writes take. They take a higher one if the row has it. */
  readonly epoch?: number | undefined;
}

/**
 * How far all who use a row are on the way from its old place to the new one (docs/decisions/0011-container-shards.md). Two neighbouring steps may
 * be taken at the same time, others not.
 * `heed`: written where it was, but by compare-and-set, which notices that it has moved. `seal`: before it is written at its new place, the old one is
 * marked, even if nothing is there. `carry`: nobody writes at the old place any more, so only what is there needs a mark.
 */
export type PassageStep = 'heed' | 'seal' | 'carry';

export interface Passage {
  readonly to: string;
  readonly step: PassageStep;
  /** `RowRef.epoch` at the new place. */
  readonly epoch?: number | undefined;
}

/** Partition keys whose rows are listed as one. */
export interface Spread {
  readonly partitions: readonly string[];
  /** Rows move from these to those above; up to and including the name `after` all have. */
  readonly leaving?: { readonly partitions: readonly string[]; readonly after: string };
}

/** What is stored in a row. Its buffers are handed over for good: a slow replica may take them after the write was answered. */
export interface RowValue {
  readonly meta: Buffer;
  /** What the row adds to its partition key's `bytes`. */
  readonly bytes: number;
  /** The inline body; empty for none. If it is lent, the caller may give it back as soon as the write has settled. */
  readonly body: Buffer;
}

/** A row as read: never a tombstone. */
export interface StoredRow {
  readonly sort: string;
  readonly version: Version;
  readonly meta: Buffer;
  readonly bytes: number;
  readonly bodyLength: number;
  /** There when it was asked for and `bodyLength` > 0. It may be lent. */
  readonly body?: Buffer;
}

/** A row, or what its deletion left. */
export interface FoundRow {
  readonly row: StoredRow | undefined;
  /** The version of its tombstone, for as long as that is kept. */
  readonly deletedAs: Version | undefined;
}

/**
 * `strict`: a majority of the primaries, or the write fails `unreachable` (no-quorum) and may or may not take effect.
 * `available`: when primaries are out of reach, handoff devices stand in (Dynamo's sloppy quorum); the row may be seen late.
 */
export type WriteMode = 'strict' | 'available';

/** An accept that may or may not come to light. */
export interface OpenAttempt {
  readonly ballot: Version;
  readonly previous: StoredRow | undefined;
  /** Which call of the change it carries; none for a plain write, which is the same every time. */
  readonly decision?: number;
}

/** What a write remembers from one attempt to the next, so that it takes effect at most once. */
export interface WriteAttempts {
  readonly open: OpenAttempt[];
  decisions: number;
  /** Devices that accepted a fenced write. They are asked last, so that it is discarded if the others are a majority. */
  readonly unfenced?: readonly number[];
}

export interface RaisedFence {
  /** Resolves when all primaries have answered or failed: true if all have the fence. */
  readonly isComplete: Promise<boolean>;
}

export interface WriteOptions {
  /** Continues an `InterruptedWrite`, also at the row's new place. */
  readonly resume?: WriteAttempts | undefined;
  readonly mode?: WriteMode;
  /** Asked whenever the write takes a version; what it throws ends the write with nothing changed. */
  readonly allow?: (version?: Version) => void;
  /** The write is part of a deletion or trim, so a full device accepts it from its reserve. Tombstones need not say so. */
  readonly frees?: boolean;
}

export interface UpdateOptions extends Pick<WriteOptions, 'resume'> {
  /** The present row is passed to the change with its body. */
  readonly body?: boolean;
  /** As in `WriteOptions`. */
  readonly frees?: boolean;
  /** The caller has just read the row and expects to change it, so the read that would come first is skipped. */
  readonly wasRead?: boolean;
  /** Called whenever the update takes a version, before the change decides what is written under it. */
  readonly onVersion?: () => void;
}

export interface PutAt extends Pick<WriteOptions, 'allow' | 'frees'> {
  /** Invariant: everybody who writes this row under this version writes the same value. */
  readonly version: Version;
}

export interface WriteOutcome {
  readonly version: Version;
  /** The newest live row that this write replaced on a replica that answered, without body. */
  readonly previous: StoredRow | undefined;
  /** Its quorum included handoff or refilling devices, which may have missed its fence. */
  readonly isFenceUnchecked?: true;
}

/**
 * Decides, from the present row, what is to be there: a value, `delete`, or `keep` (no change). May be called again with a newer row;
 * an update that succeeds has done what the last call said, and throwing ends the update with nothing changed. Where the row was deleted, `deletedAs` is the version of its tombstone for as long as that is kept;
 * `delete` leaves it as it is, and `delete-again` writes another. `ballot` is the version that the result would get; the read before an update has none.
 */
export type RowChange = (
  present: StoredRow | undefined,
  deletedAs?: Version,
  ballot?: Version,
) => RowValue | 'delete' | 'delete-again' | 'keep';

export interface UpdateOutcome {
  /** The version in force after the update; undefined when there was and is no row. */
  readonly version: Version | undefined;
  readonly changed: boolean;
  readonly previous: StoredRow | undefined;
}

export interface ListRequest {
  readonly table: string;
  readonly partition: string;
  readonly prefix?: string;
  /** Collapses names that share a prefix up to and including the delimiter (searched for after `prefix`, and not after a NUL, where a name ends and its id begins). */
  readonly delimiter?: string;
  /** Exclusive start (names > marker; in reverse, names < marker). */
  readonly marker?: string;
  /** Inclusive start, the alternative to `marker`. */
  readonly from?: string;
  /** Exclusive end (in reverse, names > endMarker). */
  readonly endMarker?: string;
  readonly reverse?: boolean;
  /** Entries (rows and collapsed prefixes together), 1 to 10,000. */
  readonly limit: number;
  /** Rows for which this is true are treated as absent: they are not listed and open no collapsed prefix. */
  readonly skip?: (row: StoredRow) => boolean;
  /** The page may end early, with `stoppedAfter`, once so many deleted or skipped rows were read. */
  readonly skippedMax?: number;
  /** Instead of `partition` alone. */
  readonly spread?: Spread;
  readonly fence?: Fence | undefined;
}

export interface CarryRequest {
  readonly table: string;
  readonly leaving: readonly string[];
  /** Begins behind this name; empty for the first. */
  readonly after: string;
  readonly limit: number;
  readonly place: (sort: string) => { readonly from: string; readonly to: string };
  /** Rows deleted before rows began to move stay behind. */
  readonly deletedSinceUs: number;
}

export interface Carried {
  readonly rows: number;
  /** Where the next page begins; undefined at the end. */
  readonly after?: string;
}

export type ListEntry =
  | { readonly row: StoredRow; readonly prefix?: never }
  | { readonly prefix: string; readonly row?: never };

export interface ListPage {
  readonly entries: readonly ListEntry[];
  /** True when at least one more entry follows, or the page ended at `skippedMax`. */
  readonly more: boolean;
  /** The last sort key read, if the page ended at `skippedMax`. Such a page may have no entries. */
  readonly stoppedAfter?: string;
}

export interface PartitionTotals {
  readonly rows: number;
  readonly bytes: number;
}

/**
 * Failures: `unreachable` no-quorum (carries what each replica said), `conflict` update-contended (a compare-and-set lost
 * too often, or it cannot be known whether it took effect), `invalid` row-too-large, and whatever a `RowChange` throws.
 * `busy` device-full: from `update` nothing has changed; from `put` a device with space may have taken the row.
 */
export interface Tables {
  /** The newest row a majority knows of; undefined when there is none. Bodies only with `body`. */
  get(ref: RowRef, want?: { readonly body?: boolean }): Promise<StoredRow | undefined>;
  /** As `get`, and tells a deleted row from one that never was. */
  lookUp(ref: RowRef, want?: { readonly body?: boolean }): Promise<FoundRow>;
  /** Writes whatever is there. Acknowledged when a majority has it on disk. */
  put(ref: RowRef, value: RowValue, options?: WriteOptions): Promise<WriteOutcome>;
  /** Leaves a tombstone; deleting what is not there is fine. */
  delete(ref: RowRef, options?: WriteOptions): Promise<WriteOutcome>;
  /**
   * Writes a value, or a tombstone for undefined, under a version that was read from another row. Any process may repeat it at any time.
   * False when the row has met a newer version or is moving: the caller then uses `update`.
   */
  putAt(ref: RowRef, value: RowValue | undefined, options: PutAt): Promise<boolean>;
  /** Linearizable compare-and-set over the primaries (always `strict`). */
  update(ref: RowRef, change: RowChange, options?: UpdateOptions): Promise<UpdateOutcome>;
  list(request: ListRequest): Promise<ListPage>;
  /** Exact totals of one partition key. */
  totals(table: string, partition: string, fence?: Fence): Promise<PartitionTotals>;
  /** Afterwards no operation below the fence's epoch reaches a majority of these partition keys' primaries. */
  raiseFence(
    fence: Fence,
    over: readonly Pick<RowRef, 'table' | 'partition'>[],
  ): Promise<RaisedFence>;
  /** Moves a page of rows, once all who use them take the step `carry`. May be repeated, by several at once. */
  carry(request: CarryRequest): Promise<Carried>;
}

/** What the control plane has of the tables, also from another process. */
export interface Rows extends Pick<Tables, 'get'> {
  put(ref: RowRef, value: RowValue, options?: Omit<WriteOptions, 'allow'>): Promise<WriteOutcome>;
  delete(ref: RowRef, options?: Omit<WriteOptions, 'allow'>): Promise<WriteOutcome>;
  update(
    ref: RowRef,
    change: RowChange,
    options?: Pick<UpdateOptions, 'body' | 'frees'>,
  ): Promise<UpdateOutcome>;
  list(request: Omit<ListRequest, 'skip'>): Promise<ListPage>;
}
