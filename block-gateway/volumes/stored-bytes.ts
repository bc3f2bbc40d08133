/** Data that is stored as a sequence of blobs, like a large object. */
import type { SparseBytes } from '#common/system/sparse';

export interface StoredBlob {
  readonly id: string;
  readonly length: number;
}

export interface StoredBytes {
  readonly sizeBytes: number;
  /**
   * Holds the blobs under this name until released, even if their object is deleted, and returns them in order. Idempotent.
   * Undefined if the data can only be copied (small or encrypted objects).
   */
  hold(name: string): Promise<readonly StoredBlob[] | undefined>;
  /** All of them. */
  read(): SparseBytes;
}

/** Who keeps blobs for volumes. */
export interface BlobHolds {
  /** Nothing of this name is needed any more; may be repeated. */
  release(name: string): Promise<void>;
}
