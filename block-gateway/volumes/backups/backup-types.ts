/** Backup requests, records and stores. */
import type { Replacement, SnapshotInfo } from '../snapshot-types.ts';

/** A container, an S3 bucket or another cluster. Names use letters, digits and `-_./`. */
export interface BackupStore {
  /** Overwrites the object, and resolves when it is durable. */
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  /** Fails with `missing` if there is no such object. At most `backupObjectBytesMax`. */
  get(name: string): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  /** Deleting a missing object succeeds. */
  delete(name: string): Promise<void>;
  /**
   * The direct children of `folder`, which is empty or ends in a slash. Empty if the folder is
   * missing.
   */
  list(folder: string): Promise<readonly BackupEntry[]>;
}

export interface BackupEntry {
  /** The name without the folder. */
  readonly name: string;
  /** Absent for a folder. */
  readonly bytes?: number;
}

export const backupObjectBytesMax = 10 * 1024 * 1024;

/** All that a restore needs besides the store. It is plain JSON, for export and import. */
export interface BackupRecord {
  readonly id: string;
  readonly volume: string;
  /** The source snapshot. The next incremental backup needs this snapshot. */
  readonly snapshot: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /**
   * The location of the backup's manifest. Backups whose prefixes are in one folder share objects.
   */
  readonly prefix: string;
  /**
   * The prefixes of the backup's ancestors, oldest first. Only a backup of version 1 needs them.
   */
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

export interface Transfer {
  /** Encrypts a backup, and opens it where the volume's key does not exist. */
  readonly passphrase?: string | undefined;
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined;
  /** False if a scrub has found all objects of the parent in place. */
  readonly mayBeDamaged?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type BackupPlacement = Pick<BackupRecord, 'prefix' | 'chain'>;

export interface BackupRequest extends Transfer {
  /** Chosen by the caller. A retry with the same prefix continues the upload. */
  readonly id: string;
  readonly name?: string | undefined;
  readonly volume: string;
  /** The name that users know, if the head has another name. */
  readonly volumeName?: string | undefined;
  readonly snapshot: string;
  /** What a restore as the original volume needs besides its data. Attachments are their rows. */
  readonly whole?:
    | { readonly snapshots: readonly SnapshotInfo[]; readonly attachments: readonly string[] }
    | undefined;
  /** An earlier backup in the same folder. If it is unusable, the backup is full. */
  readonly parent?: BackupPlacement | undefined;
  /** The prefix of an unfinished backup in the same folder, whose objects are not sent again. */
  readonly resumes?: string | undefined;
  /** Called with the reason if the backup is full despite `parent`. */
  readonly onFull?: (reason: string) => void;
  /** Called if unchanged data was sent again, because the parent's copy is damaged. */
  readonly onRepaired?: (bytes: number) => void;
  readonly store: BackupStore;
  readonly prefix: string;
}

/** A backup to read. */
export interface Reading extends Transfer {
  readonly record: BackupPlacement;
  readonly store: BackupStore;
  /**
   * The key that the backup must be encrypted with; null for none. The owner of the backup store
   * can edit backups, and must not be able to refer to another tenant's key. Operators omit it to
   * accept any key.
   */
  readonly keyId?: string | null;
}

export interface RestoreRequest extends Reading {
  /** The new volume, or with `replace` the volume whose content is replaced. */
  readonly id?: string;
  readonly replace?: Replacement;
  readonly name: string;
  readonly project: string;
  readonly sizeBytes?: number;
  /** Encrypts the volume with this key instead of the original's. */
  readonly newKeyId?: string;
  /** Also restores the volume's settings, snapshots and attachments. */
  readonly isOriginal?: boolean;
}
