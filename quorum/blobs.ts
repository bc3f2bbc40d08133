/**
 * The interface for replicated blobs: immutable byte sequences with a random ID. Callers must not
 * modify chunks after a write, because a slow replica may still read them after the quorum.
 */
import type { DiskClass } from '#ring';
import type { Fence } from '#wire';
import type { Code } from './erasure/code.ts';

export interface BlobRef {
  /** 32 lowercase hex digits, or 38 for an erasure-coded blob. */
  readonly id: string;
  readonly length: number;
}

export interface BlobOptions {
  /** For callers that need the ID in advance, as for volume segments. Random by default. */
  readonly id?: string;
  readonly fence?: Fence;
  /**
   * Selects erasure coding. This option excludes `fence`, and `id` unless `put` restores a coded
   * blob.
   */
  readonly code?: Code | undefined;
  /**
   * The class of disks for replicas; `ssd` by default. The other class is used if this one is full.
   */
  readonly disks?: DiskClass | undefined;
  readonly lengthHint?: number;
  /** The blob is part of a deletion or trim, so a full device accepts it from its reserve. */
  readonly frees?: boolean;
  /**
   * `put` only: called once, when all replicas have finished with the chunks, whose memory may then
   * be reused. That may be long after `put` returns, or never if a local device hangs.
   */
  readonly onReleased?: (how: ChunkRelease) => void;
}

/** `unknown`: a replica was unreachable and may still read the chunks, so do not reuse them. */
export type ChunkRelease = 'free' | 'unknown';

export interface ClusterBlobWriter {
  readonly id: string;
  /** No device is behind a slow link, which would be idle while a large append is gathered. */
  readonly isFast?: boolean;
  /**
   * Resolves when a quorum can accept more. `onReleased` is called once, when no replica reads
   * these chunks any more, or never if a replica failed while it had them.
   */
  append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void>;
  /** Resolves when a quorum has the blob on disk. A fallback to replication changes the ID. */
  commit(): Promise<BlobRef>;
  /** Never throws. */
  abort(): Promise<void>;
}

/**
 * Failures: `unreachable` no-quorum, `missing` blob-missing, `denied` fenced, and `corrupt`
 * blob-corrupt if every device responded and none has a good copy.
 */
export interface Blobs {
  put(chunks: readonly Buffer[], options?: BlobOptions): Promise<BlobRef>;
  open(options?: BlobOptions): Promise<ClusterBlobWriter>;
  /** Reads up to 1 MiB, and less only at the blob's end. Skips slow and corrupt replicas. */
  read(id: string, offset: number, length: number): Promise<Buffer>;
  /** Undefined for a blob that is never read synchronously. */
  local?(id: string): LocalBlob | undefined;
  /** Streams the range in pieces of up to 1 MiB, and reads ahead. `blobLength` saves a lookup. */
  stream(id: string, offset: number, length: number, blobLength?: number): AsyncIterable<Buffer>;
  stat(id: string): Promise<BlobRef | undefined>;
  delete(id: string): Promise<void>;
  /** Makes a majority of every set of primaries reject the scope's writes below `epoch`. */
  raiseFence(fence: Fence): Promise<void>;
  readonly fenced: FencedBlobs;
  readonly classes?: BlobClasses | undefined;
  /** The ring has one replica, so a bad block destroys the blob that it hits. */
  readonly isSingleCopy?: boolean | undefined;
}

/**
 * Reads a replica of this thread without waiting. The handle holds no resources, so it needs no
 * closing.
 */
export interface LocalBlob {
  /**
   * Verified bytes, valid until the next such read of any blob. Undefined if the read would have to
   * wait.
   */
  readNow(offset: number, length: number): Buffer | undefined;
}

export interface BlobClasses {
  readonly isInUse: boolean;
  /**
   * The class of disks of a blob with a random ID. Undefined for fragments, and while no class is
   * used.
   */
  classOf(id: string): DiskClass | undefined;
  /** False if a body that would fit into its row should be a blob, because the SSDs are full. */
  admitsToRow(bytes: number): boolean;
}

export interface Journal {
  /** The gapless prefix, with every acknowledged record and possibly an unacknowledged one. */
  readonly records: Buffer[];
  /** The only replica has lost the next record, so acknowledged records are missing. */
  readonly isCut: boolean;
}

/**
 * Blobs and journals that are written under a fence. Every call needs only a majority of the
 * primaries. After a fenced read, an older writer gets no acknowledgement for anything that the
 * read did not find.
 *
 * A journal is a sequence of records from one writer. It is named by a blob ID and stored on that
 * blob's primaries.
 */
export interface FencedBlobs {
  exists(id: string, fence?: Fence): Promise<boolean>;
  /**
   * One round trip. Records are numbered from 0. After a failure the writer may only repeat that
   * record. A full device accepts records from a part of its reserve.
   */
  append(journal: string, index: number, record: Buffer, fence: Fence): Promise<void>;
  readJournal(journal: string, fence: Fence): Promise<Journal>;
  /** The blob IDs of the records that `readJournal` returns, for garbage collection. */
  journalBlobs(journal: string): Promise<string[]>;
  /** The writer passes `count`, as a listing misses what a slow replica has yet to commit. */
  trim(journal: string, count?: number): Promise<void>;
}
