/**
 * The interface of a storage device: rows and blobs. The disk store, the in-memory device and the
 * network client implement it, and pass the tests of `device-service.contract.ts`.
 *
 * All methods throw `Failure`s of these kinds and codes:
 *
 * - `busy`: device-full, device-read-only, device-refilling, device-held, too-many-waiting, and
 *   store-moving, which asks the caller to repeat the call at once
 * - `corrupt`: row-corrupt, blob-corrupt, and blob-unreadable, which may pass
 * - `closed`: device-closed
 * - `unreachable`: disk-error, deadline-passed and the connection's errors
 * - `denied`: fenced, row-fenced, reference-late
 * - `missing`: blob-missing
 * - `conflict`: blob-exists, if the content differs
 * - `invalid`: bad-request
 */

import type { Aggregate, BlobKey, Fence, Row, RowKey, RowWrite } from './device-data.ts';
import type { DeviceScanReply, DeviceScanRequest, PartitionName } from './device-scan.ts';
import type { DiskStatus } from './disk-status.ts';
import type { RowOwnerService } from './row-owner.ts';
import type { SparseScan } from './sparse-scan.ts';
import type { Version } from './versions.ts';

export interface RowParts {
  readonly body: boolean;
  /** Asks for the history from this version on. */
  readonly historySince?: Version;
}

export const rowMetaBytesMax = 4 * 1024 * 1024;
export const rowBodyBytesMax = 64 * 1024;
export const blobBytesMax = 64 * 1024 * 1024;
export const blobReadBytesMax = 1024 * 1024;
/** The read limit for a device of this process. */
export const localBlobReadBytesMax = 9 * blobReadBytesMax;
/** A hard disk takes three times as long for a read of this size as for the seek before it. */
export const longReadBytes = 4 * blobReadBytesMax;
export const scanRowsMax = 10_000;

/** The reference fence. Garbage collection raises its epoch, a time, before it condemns blobs. */
export const referenceFenceScope = 'references-held';

/**
 * - `ok`: the row is on disk. `previous` is the replaced row, without its body. With `refilling`,
 *   the device has lost data, so a newer version may exist. Accepting the current version again is
 *   `ok`, and replaces a corrupt copy.
 * - `superseded`: nothing changed, because the newer version `by` was accepted or promised, or
 *   because the row has the version `by` and not the expected one.
 */
export type AcceptOutcome =
  | { readonly outcome: 'ok'; readonly previous: Row | undefined; readonly refilling?: true }
  | { readonly outcome: 'superseded'; readonly by: Version };

/**
 * The result of a durable CASPaxos prepare (Rystsov, "CASPaxos: Replicated State Machines without
 * logs", 2018). After `promised`, nothing older than the ballot is accepted. `row` is the accepted
 * row with its body, or its tombstone.
 */
export type PrepareOutcome =
  | { readonly outcome: 'promised'; readonly row: Row | undefined }
  | { readonly outcome: 'superseded'; readonly by: Version };

export interface ScanRequest extends PartitionName {
  /** The start, exclusive unless `inclusive`. Defaults to the first row, or the last in reverse. */
  readonly from?: string;
  readonly inclusive?: boolean;
  /** The exclusive end. */
  readonly until?: string;
  readonly reverse?: boolean;
  /** 1 to `scanRowsMax`, counting the tombstones that are returned. */
  readonly limit: number;
  readonly sparse?: SparseScan | undefined;
  readonly fence?: Fence | undefined;
}

export interface ScanPage {
  /** In order, tombstones included, without bodies. */
  readonly rows: readonly Row[];
  readonly more: boolean;
  /** The aggregate in this scan's snapshot. That of a sparse scan may have `noDigest`. */
  readonly aggregate: Aggregate;
  /** Only in a sparse scan: the digest of the omitted tombstones, and their number as `rows`. */
  readonly omitted?: Aggregate;
}

/** 16 bytes, or 20 for a fragment. See `BlobKey`. */
export const blobIdPattern: RegExp = /^[0-9a-f]{32}(?:[0-9a-f]{8})?$/;

export interface BlobWriteOptions {
  readonly fence?: Fence;
  /** The expected length, used to choose the storage. `openBlob` fails if it does not fit. */
  readonly lengthHint?: number;
  readonly frees?: boolean;
  /** A record of a volume's journal, which a full device accepts from a part of its reserve. */
  readonly isJournal?: boolean;
}

/** A streamed blob. It is invisible until `commit`, and complete on disk once that returns. */
export interface BlobWriter {
  /**
   * Resolves when the device can accept more. Do not modify the chunks until `commit` or `abort`
   * has returned, or `onReleased` is called, which may never happen.
   */
  append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void>;
  commit(): Promise<void>;
  /** Discards the blob, and never throws. Waits for a commit that has already started. */
  abort(): Promise<void>;
}

export interface BlobInfo extends BlobKey {
  readonly length: number;
  /** A hint from `statBlob`: the blobs of one slice lie on the disk roughly in this order. */
  readonly position?: number;
}

export interface BlobListRequest {
  /** The exclusive start. */
  readonly after?: BlobKey;
  /** The exclusive upper bound of the hashes, at most 2^32. */
  readonly until?: number;
  readonly limit: number;
}

export type DeviceState = 'ok' | 'full' | 'read-only' | 'failed' | 'closed';

export interface DeviceStatus {
  readonly state: DeviceState;
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Bytes of log and blob files. */
  readonly usedBytes: number;
  /** The part of `usedBytes` that compaction can reclaim. */
  readonly deadBytes: number;
  /** The size of the index, which is not part of `usedBytes`. Absent for in-memory devices. */
  readonly indexBytes?: number;
  readonly ballastBytes?: number;
  /**
   * Differs after every change of the device's content, and after a restart. Absent for in-memory
   * devices.
   */
  readonly changeMark?: number;
  readonly rows: number;
  readonly blobs: number;
  readonly quarantined: number;
  /** Quarantined records that were replaced by an intact copy since the device was opened. */
  readonly healed?: number;
  /** The device has lost data. It accepts writes, but fails reads and prepares as `busy`. */
  readonly refilling?: boolean;
  /**
   * With `refilling`: the device was rolled back to an earlier state, and still has the data of
   * that state.
   */
  readonly rolledBack?: boolean;
  /**
   * The device has been refilled, and no rebuild of its erasure-coded fragments has finished since.
   */
  readonly lacksFragments?: boolean;
  /** A message for the operator, such as damage that the device has detected and repaired. */
  readonly notice?: string;
  /** Absent for in-memory devices. */
  readonly disk?: DiskStatus;
}

/** The heartbeat state of the node that serves a device. */
export interface NodeContact {
  /** False while the node is disconnected or silent. Only a hint: a request may still succeed. */
  readonly isResponsive: boolean;
  readonly sinceUs: number;
  /** The shortest recent round trip. Undefined before the first. */
  readonly roundTripMs: number | undefined;
}

export interface DeviceService {
  /** Set only for a remote device. */
  readonly contact?: NodeContact | undefined;
  /** For a remote device: its node's recent throughput of streamed blobs, without idle time. */
  readonly uploadBytesPerMs?: number | undefined;
  /**
   * For a remote device: a count of its connections, so that failures of earlier connections
   * expire.
   */
  readonly connections?: number;
  /** For a remote device: set while its node is connected, and runs the writes of its rows. */
  readonly rowOwner?: RowOwnerService | undefined;
  /** Returns the row or its tombstone, or undefined if the device has neither. */
  readRow(key: RowKey, want: RowParts): Promise<Row | undefined>;
  acceptRow(write: RowWrite): Promise<AcceptOutcome>;
  prepareRow(key: RowKey, ballot: Version): Promise<PrepareOutcome>;
  scanRows(request: ScanRequest): Promise<ScanPage>;
  aggregate(table: string, partition: string, hash: number, fence?: Fence): Promise<Aggregate>;

  /** Stores a whole blob. Repeating it with the same content succeeds. */
  putBlob(key: BlobKey, chunks: readonly Buffer[], options: BlobWriteOptions): Promise<void>;
  openBlob(key: BlobKey, options: BlobWriteOptions): Promise<BlobWriter>;
  /**
   * Returns up to `localBlobReadBytesMax` verified bytes, and fewer than `length` only at the
   * blob's end. Other readers may share them, so they must not be modified.
   */
  readBlob(key: BlobKey, offset: number, length: number): Promise<Buffer>;
  /**
   * Like `readBlob` in one synchronous step, for a store of this thread. Undefined unless the
   * whole range is in the page cache and intact. The bytes are valid until the next such call.
   */
  readBlobNow?: ((key: BlobKey, offset: number, length: number) => Buffer | undefined) | undefined;
  statBlob(key: BlobKey): Promise<BlobInfo | undefined>;
  /** Succeeds if the blob does not exist. */
  deleteBlob(key: BlobKey): Promise<void>;
  /** In order of (hash, ID), for the replicator. */
  listBlobs(request: BlobListRequest): Promise<readonly BlobInfo[]>;

  /** Durably rejects the scope's writes below `epoch`. Returns the highest epoch so far. */
  raiseFence(fence: Fence): Promise<number>;
  status(): Promise<DeviceStatus>;
  /** A device scan for the replicator. Also served during a refill, except for the change feed. */
  survey(request: DeviceScanRequest): Promise<DeviceScanReply>;
}
