/** The rows and the keys that a device's calls carry. */
import type { Version } from './versions.ts';

export interface RowKey {
  /** Matches `[a-z][a-z0-9-]{0,15}`. */
  readonly table: string;
  /**
   * The rows of a partition key share replicas and are listed together. At most 1,024 bytes of
   * UTF-8.
   */
  readonly partition: string;
  /** Orders the rows of a partition key, by UTF-8 bytes. At most 2,048 bytes. */
  readonly sort: string;
  /** 32 bits of the salted hash of (table, partition). The top bits are the ring partition. */
  readonly hash: number;
  /** Not part of the key. The call fails as row-fenced if the scope has a higher epoch. */
  readonly fence?: Fence | undefined;
}

export interface Row {
  readonly sort: string;
  readonly version: Version;
  /** Marks a tombstone, whose `meta` is empty and `bytes` 0. */
  readonly deleted: boolean;
  /** Opaque to storage. At most `rowMetaBytesMax`. */
  readonly meta: Buffer;
  /** The row's contribution to its partition key's aggregate, an integer below 2^53. */
  readonly bytes: number;
  readonly bodyLength: number;
  /** The inline body, if it was requested. At most `rowBodyBytesMax`. */
  readonly body?: Buffer;
  /** Present if it was requested, except from a node of release 0.7. */
  readonly history?: RowHistory;
}

/** What a device remembers of the versions of a row that it has accepted, newest first. */
export interface RowHistory {
  readonly accepted: readonly AcceptedVersion[];
  /** False if the device has forgotten some of the requested versions. */
  readonly isComplete: boolean;
}

export type AcceptedVersion = Pick<RowWrite, 'version' | 'source'>;

export interface RowWrite {
  readonly key: RowKey;
  /** The ballot under which this value is accepted. */
  readonly version: Version;
  /**
   * `version` for a new value, and for a rewrite the version that the value had. Absent for a copy,
   * and in the writes of release 0.7.
   */
  readonly source?: Version;
  /**
   * The write is `superseded` unless the row has this version, or is unknown for `noVersion`.
   * A node of release 0.7 ignores the condition.
   */
  readonly expected?: Version | undefined;
  readonly deleted: boolean;
  readonly meta: Buffer;
  readonly bytes: number;
  readonly body: Buffer;
  /**
   * Marks a copy from another replica, which is exempt from the purge fence. A coordinator's own
   * write below that fence is `superseded`, since a purged tombstone may have been newer.
   */
  readonly copied?: boolean;
  /** Allows a full device to use its reserve: for deletions, trims and a read's write-back. */
  readonly frees?: boolean;
  /**
   * Since when the writer has held blob references of this row that no stored row protects. The
   * write fails as reference-late if that is before the reference fence.
   */
  readonly heldSinceUs?: number;
}

/** A device's totals and digest for one partition key. */
export interface Aggregate {
  /** Rows that are not tombstones. */
  readonly rows: number;
  /** The sum of their `bytes`. */
  readonly bytes: number;
  /** An order-independent digest of (sort, version) of all rows and tombstones: 16 hex digits. */
  readonly digest: string;
}

/** A write with a fence is `denied` once the device has a higher epoch for its scope. */
export interface Fence {
  /** For example a volume's ID. At most 64 bytes. */
  readonly scope: string;
  readonly epoch: number;
}

export interface BlobKey {
  /**
   * 16 bytes in lowercase hex. An erasure-coded fragment adds 4 bytes for its code and index.
   * Fragments are not replicas of each other, so digests exclude them.
   */
  readonly id: string;
  /** The upper 32 bits of the salted hash of the ID's first 16 bytes. */
  readonly hash: number;
}
