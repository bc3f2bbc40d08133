/**
 * Replicated blobs: immutable runs of bytes with a random id.
 *
 * Chunks are handed over for good: a slow replica may still be taking them after the call was answered by a majority, so
 * the caller may not change them any more.
 */
import type { Fence } from '#wire';
import type { Code } from './erasure/code.ts';

export interface BlobRef {
  /** 32 lower-case hex digits, 38 of an erasure-coded one. */
  readonly id: string;
  readonly length: number;
}

export interface BlobOptions {
  /** Given by callers that must know it beforehand (a volume's segments); otherwise random. */
  readonly id?: string;
  readonly fence?: Fence;
  /** Stored in fragments instead of copies; such a blob has no id given and no fence. */
  readonly code?: Code | undefined;
  readonly lengthHint?: number;
  /** The blob is part of a deletion or trim, so a full device accepts it from its reserve. */
  readonly frees?: boolean;
  /**
   * `put` only: called once, when all replicas have finished with the chunks, including those beyond the quorum. That may be long after `put` returns,
   * or never if a local device hangs. The chunks' memory must not be reused before.
   */
  readonly onReleased?: (how: Release) => void;
}

/** `free`: nobody reads the chunks any more. `unknown`: one was out of reach, so bytes may still be on their way to it, and nothing may be written there. */
export type Release = 'free' | 'unknown';

/** A blob being streamed to its replicas; at most `blobBytesMax` in all. */
export interface ClusterBlobWriter {
  readonly id: string;
  /**
   * Resolves when a majority can take more. `onReleased` is called once, when no replica looks at these chunks any more; never
   * when one of them failed while it had them.
   */
  append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void>;
  /** Resolves when a majority has the blob on disk. It has another ID if it had to be replicated instead of erasure-coded. */
  commit(): Promise<BlobRef>;
  /** Never throws. */
  abort(): Promise<void>;
}

/** Failures: `unreachable` no-quorum, `missing` blob-missing, `corrupt` blob-corrupt (every device answered, none with a good copy), `denied` fenced. */
export interface Blobs {
  put(chunks: readonly Buffer[], options?: BlobOptions): Promise<BlobRef>;
  open(options?: BlobOptions): Promise<ClusterBlobWriter>;
  /** Bytes from `offset`, at most 1 MiB; fewer only at the end. A replica that is slow or bad is passed over. */
  read(id: string, offset: number, length: number): Promise<Buffer>;
  /** The range as a stream of buffers, read ahead by one. `blobLength`, where it is known, saves asking for it. */
  stream(id: string, offset: number, length: number, blobLength?: number): AsyncIterable<Buffer>;
  stat(id: string): Promise<BlobRef | undefined>;
  delete(id: string): Promise<void>;
  /** Refuses, on a majority of every device set, writes of the scope below `epoch`. */
  raiseFence(fence: Fence): Promise<void>;
  readonly fenced: FencedBlobs;
}

/**
 * Blobs and journals that are written under a fence. Every call needs only a majority of the primaries. After a read with a fence, an older writer
 * gets no acknowledgement for anything that the read did not find.
 *
 * A journal is a sequence of records from one writer. It is named by a blob ID and stored on that blob's primaries.
 */
export interface FencedBlobs {
  exists(id: string, fence?: Fence): Promise<boolean>;
  /** One round trip. Records are numbered from 0, and the writer must stop after a failure. */
  append(journal: string, index: number, record: Buffer, fence: Fence): Promise<void>;
  /** The longest prefix, which has every acknowledged record. A second read may differ in the unacknowledged last one. */
  readJournal(journal: string, fence: Fence): Promise<Buffer[]>;
  /** The blob IDs of that prefix, for garbage collection. */
  journalBlobs(journal: string): Promise<string[]>;
  /** Deletes all records. The writer passes their number, since a listing would miss those that a slow replica has not committed yet. */
  trim(journal: string, count?: number): Promise<void>;
}
