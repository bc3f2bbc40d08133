/** Backup requests, records and stores. */
import type { Replacement } from '../service.ts';

/** A container, an S3 bucket or another cluster. Names use letters, digits and `-_./`. */
export interface BackupStore {
  /** Overwrites the object, and resolves when it is durable. */
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  /** Fails with `missing` if there is no such object. At most `backupObjectBytesMax`. */
  get(name: string): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  /** Deleting a missing object succeeds. */
  delete(name: string): Promise<void>;
}

/** All that a restore needs besides the store. It is plain JSON, for export and import. */
export interface BackupRecord {
  readonly id: string;
  readonly volume: string;
  /** The source snapshot. The next incremental backup needs it. */
  readonly snapshot: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /** The location of its objects in the backup store. */
  readonly prefix: string;
  /** The prefixes of the backups that this one builds on, oldest first; empty for a full one. */
  readonly chain: readonly string[];
  readonly objects: number;
  /** Bytes that changed since the parent; all allocated bytes for a full backup. */
  readonly changedBytes: number;
  readonly shippedBytes: number;
}

export interface BackupProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface BackupRequest {
  /** Chosen by the caller. A retry with the same ID overwrites the earlier objects. */
  readonly id: string;
  readonly volume: string;
  readonly snapshot: string;
  /** The previous backup, whose snapshot must exist. If it is unusable, the backup is full. */
  readonly parent?: BackupRecord;
  /** Called with the reason if the backup is full despite `parent`. */
  readonly onFull?: (reason: string) => void;
  readonly store: BackupStore;
  readonly prefix: string;
  readonly onProgress?: (progress: BackupProgress) => void;
  readonly signal?: AbortSignal;
}

/** A backup and its ancestors. */
export interface BackupChain {
  readonly record: BackupRecord;
  readonly store: BackupStore;
  /**
   * The key that the backup must be encrypted with; null for none. The owner of the backup store
   * can edit backups, and must not be able to refer to another tenant's key. Operators omit it to
   * accept any key.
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
