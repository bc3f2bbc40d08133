/** Backup requests, records and stores. */
import type { Replacement } from '../service.ts';

/** A place for backups: a container, an S3 bucket, another cluster. Names are made of letters, digits, `-`, `_`, `.` and `/`. */
export interface BackupStore {
  /** Replaces what is there; resolves when it is safe. */
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  /** The whole object; `missing` when there is none. At most `backupObjectBytesMax`. */
  get(name: string): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  /** Deleting what is not there is fine. */
  delete(name: string): Promise<void>;
}

/**
 * All that is needed to restore, beside the store: plain JSON, so that it can be exported, kept elsewhere and imported. What the
 * backup is made of is listed in the object `<prefix>/manifest`.
 */
export interface BackupRecord {
  readonly id: string;
  readonly volume: string;
  /** The snapshot it was made of; the next incremental one needs it still to be there. */
  readonly snapshot: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /** The location of its objects in the backup store. */
  readonly prefix: string;
  /** The prefixes of the backups that this one builds on, oldest first; empty for a full one. */
  readonly chain: readonly string[];
  readonly objects: number;
  /** Bytes of the volume that changed since the parent (all that has data, for a full one). */
  readonly changedBytes: number;
  /** Bytes sent to the store. */
  readonly shippedBytes: number;
}

export interface BackupProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface BackupRequest {
  /** Chosen by the caller; a repeated attempt with it replaces what the first one sent. */
  readonly id: string;
  readonly volume: string;
  readonly snapshot: string;
  /** The backup before, for an incremental one; its snapshot must still exist. If it can no longer be restored, a full backup is made instead. */
  readonly parent?: BackupRecord;
  /** Told why the backup is a full one although it was given a parent. */
  readonly onFull?: (reason: string) => void;
  readonly store: BackupStore;
  readonly prefix: string;
  readonly onProgress?: (progress: BackupProgress) => void;
  readonly signal?: AbortSignal;
}

/** A backup with those that it builds on. */
export interface BackupChain {
  readonly record: BackupRecord;
  readonly store: BackupStore;
  /**
   * The key that the backup must be encrypted with; null for none. The owner of the backup store can edit backups, and must not be able
   * to refer to another tenant's key. Operators omit it to accept any key.
   */
  readonly keyId?: string | null;
  readonly signal?: AbortSignal | undefined;
}

export interface RestoreRequest extends BackupChain {
  /** The new volume, or with `replace` the one whose content is replaced. */
  readonly id?: string;
  readonly replace?: Replacement;
  readonly name: string;
  readonly project: string;
  readonly sizeBytes?: number;
  readonly onProgress?: (progress: BackupProgress) => void;
}
