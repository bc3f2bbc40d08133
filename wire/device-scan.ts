/**
 * Device scans, called surveys in the protocol, are the replicator's queries for digests, partition
 * contents and corrupt records. They share one method, to keep `DeviceService` wrappers small.
 */
import type { Aggregate, BlobKey, Fence, Row, RowKey } from './device-data.ts';
import type { Version } from './versions.ts';

export interface PartitionName {
  readonly table: string;
  readonly partition: string;
  readonly hash: number;
}

export const digestsMax = 4096;
export const deviceScanEntriesMax = 10_000;
export const deviceScanContentBytesMax = 4 * 1024 * 1024;
/** A digest has two lanes of 32 bits, little-endian. */
export const digestBytes = 8;

export type DeviceScanRequest =
  /**
   * A digest of rows and one of intact blobs for `count` of the 2^`power` ring partitions, from
   * `first`. With `within`: a digest of rows for that partition key's hash buckets instead.
   */
  | {
      readonly what: 'digests';
      readonly power: number;
      readonly first: number;
      readonly count: number;
      readonly within?: PartitionName;
    }
  /** Partition keys and their aggregates, by (hash, name), for `from` ≤ hash < `until` ≤ 2^32. */
  | {
      readonly what: 'partitions';
      readonly from: number;
      readonly until: number;
      readonly after?: PartitionName;
      readonly limit: number;
    }
  /**
   * The row versions of a partition key, in order, optionally only in the given `buckets` of
   * 2^`power`. With `contentBytesMax`, intact rows are included, and a page ends at that size.
   */
  | {
      readonly what: 'versions';
      readonly of: PartitionName;
      readonly after?: string;
      readonly limit: number;
      readonly power?: number;
      readonly buckets?: readonly number[];
      readonly contentBytesMax?: number;
    }
  /** Rows and blobs that await repair. `after` is the previous page's `next`. */
  | { readonly what: 'quarantined'; readonly after?: string; readonly limit: number }
  | { readonly what: 'fences'; readonly after?: string; readonly limit: number }
  /** Verifies about `bytesMax` of stored data after `after`, and quarantines corrupt records. */
  | { readonly what: 'scrub'; readonly after?: string; readonly bytesMax: number }
  /**
   * Purges rows that still have exactly these versions. A purged tombstone raises the purge fence:
   * writes of unknown rows must be newer, unless they are `copied`. Live rows are purged only from
   * devices that are not their primaries.
   */
  | { readonly what: 'forget'; readonly rows: readonly PurgedRow[] }
  /** Ends the refill of a replaced device, which then serves reads. */
  | { readonly what: 'refilled' }
  /** Clears `lacksFragments`. Only a device that reports that flag is sure to know this request. */
  | { readonly what: 'rebuilt' }
  /** Reads the change feed, and enables it if it is off. Fails during a refill. */
  | ({ readonly what: 'feed' } & FeedRequest)
  | { readonly what: 'feed-stop' };

export const isFeedTable = (table: string): boolean => table === 'object' || table === 'container';

/** Cursors are opaque, and empty at first. */
export interface FeedRequest {
  readonly after: string;
  /** Entries up to this cursor may be deleted. */
  readonly trim: string;
  /** Random hex digits: the feed's ID, if this request enables it. */
  readonly newId: string;
  readonly limit: number;
}

export interface ChangedRow {
  readonly key: RowKey;
  readonly version: Version;
}

export interface FeedPage {
  readonly changes: readonly ChangedRow[];
  readonly cursor: string;
  readonly more: boolean;
  /** The feed does not reach back to `after`, so the page starts at its oldest entry. */
  readonly hasGap: boolean;
}

export interface ScannedPartition extends PartitionName {
  readonly aggregate: Aggregate;
}

export interface ScannedVersion {
  readonly sort: string;
  readonly version: Version;
  readonly deleted?: true;
  readonly row?: Row;
}

export type PurgedRow = ChangedRow;

export const purgedRowsMax = 1000;

/** The purge fence, whose epoch is the timestamp of the newest purged tombstone. */
export const purgeFenceScope = 'rows-forgotten';
/**
 * Only stores a number: a purge fence that every device has stored. This scope sorts right after
 * `purgeFenceScope`.
 */
export const confirmedPurgeFenceScope = 'rows-forgotten-everywhere';

export type Quarantined =
  | { readonly row: RowKey; readonly blob?: never }
  | { readonly blob: BlobKey; readonly row?: never };

/** Fields that do not belong to the request are empty. */
export interface DeviceScanReply {
  /** Per partition, the digest of rows and then of blobs. With `within`, one per bucket. */
  readonly digests: Buffer;
  readonly partitions: readonly ScannedPartition[];
  readonly versions: readonly ScannedVersion[];
  readonly quarantined: readonly Quarantined[];
  readonly fences: readonly Fence[];
  /** The cursor of the next page. Undefined at the end. */
  readonly next: string | undefined;
  /**
   * For `versions`, `bytes` is the size of the rows. For `scrub`, these are the records and bytes
   * read, and the corrupt records. For `forget`, `records` is the number of purged rows.
   */
  readonly records: number;
  readonly bytes: number;
  readonly bad: number;
  readonly feed?: FeedPage;
}

export const emptyDeviceScan: DeviceScanReply = Object.freeze({
  digests: Buffer.alloc(0),
  partitions: [],
  versions: [],
  quarantined: [],
  fences: [],
  next: undefined,
  records: 0,
  bytes: 0,
  bad: 0,
});
