/** The image service's interfaces to storage. `server/` supplies them. */

import type { SparseBytes } from '#common/system/sparse';
import type { SourceObject, SourceReader } from '#core/api';
import type { StoredContent } from '#core/disk-files/stored-content';

export interface VolumeSnapshot {
  readonly volume: string;
  readonly snapshot: string;
}

/** Image files by name, stored in a service account. */
export interface ContentStore {
  /** Stores nothing if `body` throws. Returns the hex MD5, which the store computes anyway. */
  put(
    name: string,
    body: AsyncIterable<Buffer>,
    lengthBytes?: number,
  ): Promise<{ readonly md5: string }>;
  /** Fails with `missing` if there is no such file. */
  open(name: string): Promise<StoredContent>;
  /** Idempotent. */
  delete(name: string): Promise<void>;
}

export interface NewImageVolume {
  readonly id: string;
  readonly sizeBytes: number;
  readonly bytes: SparseBytes;
}

export interface VolumeContent extends StoredContent {
  readSparse(): SparseBytes;
}

/** Volumes that hold an image's disk as a guest sees it. */
export interface ImageVolumes {
  /** Creates the volume unless an earlier attempt did, and returns its ID. */
  ensure(volume: NewImageVolume): Promise<string>;
  /** Creates a read-only clone of a snapshot unless it exists, and returns the volume's ID. */
  clone(id: string, source: VolumeSnapshot): Promise<string>;
  open(id: string, options?: { readonly uncached: boolean }): Promise<VolumeContent>;
  /** The bytes that the volume stores. 0 if there is no such volume. */
  dataBytes(id: string): Promise<number>;
  /** Deletes the volume that `ensure` or `clone` created for this ID. Idempotent. */
  delete(id: string): Promise<void>;
}

/** Users' objects in this cloud's object store. */
export interface UserObjects {
  /**
   * Resolves a URI of this cloud, and returns undefined for any other. Fails with `missing` both
   * for a missing object and for one that the reader may not read.
   */
  find(uri: string, reader: SourceReader): Promise<SourceObject | undefined>;
  /** Creates the content `name` from the object's blobs. False if they must be copied. */
  share(source: SourceObject, name: string): Promise<boolean>;
  open(source: SourceObject): Promise<StoredContent>;
}
