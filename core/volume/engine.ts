/**
 * The volume service's interfaces to other modules, which `server/` supplies. The block gateway
 * implements `VolumeEngine`, whose calls are idempotent for the same ID.
 */

import type { CredentialRecord, CredentialState } from '#common/credentials';
import type { SparseBytes } from '#common/system/sparse';
import type { ImageSource, NewImage, SourceObject, SourceReader } from '#core/api';

export interface EngineQos {
  readonly iops?: number;
  readonly readIops?: number;
  readonly writeIops?: number;
  readonly bytesPerS?: number;
  readonly readBytesPerS?: number;
  readonly writeBytesPerS?: number;
  readonly iopsPerGib?: number;
  readonly bytesPerSPerGib?: number;
}

/** Data that the gateway shares if it can, and otherwise reads. This service only passes it on. */
export interface EngineBytes {
  readonly sizeBytes: number;
  hold(
    name: string,
  ): Promise<readonly { readonly id: string; readonly length: number }[] | undefined>;
  read(): SparseBytes;
}

export type EngineSource =
  | { readonly volume: string }
  | { readonly volume: string; readonly snapshot: string }
  | { readonly volume: string; readonly atMs: number }
  | { readonly bytes: EngineBytes };

/** The settings of a volume type that the gateway enforces. */
export interface EngineTypeSettings {
  readonly qos: EngineQos;
  /** How far back point-in-time reads go. 0 disables them. */
  readonly retentionS: number;
  /** Only a member of a release up to 0.7 distinguishes the two values. */
  readonly durability?: 'local' | 'replicated';
  /** The class of disks for new data. */
  readonly disks: 'ssd' | 'hdd';
}

export interface EngineVolume {
  readonly id: string;
  readonly name: string;
  readonly sizeBytes: number;
  /** `ready`, or the change that is in progress. */
  readonly state: string;
  /** The read-only disk of an image. */
  readonly sealed: boolean;
  /** A mirror, which clients can only read. */
  readonly mirror?: boolean;
  readonly encryption?: EngineEncryption;
  /** The oldest readable point in time, in milliseconds since 1970. Absent without retention. */
  readonly oldestMs?: number;
  /**
   * The ID of the volume's content, once the content has been replaced. Until then it is the
   * volume's ID.
   */
  readonly content?: string;
  /** For a clone: its source's content, and the pin there that holds the cloned state. */
  readonly parent?: { readonly volume: string; readonly snapshot: string };
}

export type EngineVolumeEntry = Pick<EngineVolume, 'id' | 'name' | 'sizeBytes'>;

export interface EngineSnapshot {
  readonly id: string;
  readonly name: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /**
   * When the engine deletes the snapshot. Such a snapshot does not keep its volume from being
   * deleted.
   */
  readonly expiresUs?: number;
}

export interface EngineCredentials {
  readonly id: string;
  readonly volume: string;
  readonly snapshot?: string;
  readonly mode: 'rw' | 'ro';
  readonly exportName: string;
  /** Valid only over TLS. */
  readonly tlsExportName: string;
  readonly pskIdentity: string;
  readonly pskKey: string;
  /** A `CredentialRecord` as JSON. */
  readonly record?: string;
  readonly usedUs?: number;
}

export interface EngineBackupStore {
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  get(name: string): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  delete(name: string): Promise<void>;
  list(folder: string): Promise<readonly { readonly name: string; readonly bytes?: number }[]>;
}

export interface EngineBackupRecord {
  readonly id: string;
  readonly volume: string;
  readonly snapshot: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  readonly prefix: string;
  readonly chain: readonly string[];
  readonly objects: number;
  readonly changedBytes: number;
  readonly shippedBytes: number;
}

export interface EngineProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface EngineEncryption {
  readonly keyId: string;
  readonly cipher: 'aes-256-xts';
}

/** New content that is built and then swapped in. Always follow with `settleReplacement`. */
export interface EngineReplacement {
  readonly id: string;
  /**
   * The snapshots that may be deleted with the old content. Any other snapshot prevents the swap.
   */
  readonly snapshots: readonly string[];
  /** The snapshot of which the new content is a copy. Later writes prevent the swap. */
  readonly copyOf?: string;
}

export interface EngineConnection {
  readonly attachment: string | undefined;
  readonly address: string | undefined;
  readonly isGuest: boolean;
  readonly readOnly: boolean;
  readonly sinceUs: number;
}

/** A holder other than a server, or a connected client that could become a holder. */
export interface EngineWriter {
  /** Empty for a client of the local socket. */
  readonly attachment: string;
  /** The name or address of the writer's host, if known. */
  readonly address: string;
  readonly isConnected: boolean;
  /**
   * The writer's client ended the connection without closing the volume, as a killed program does.
   */
  readonly hasHungUp?: boolean;
}

export interface EngineHolding {
  readonly generation: number;
  readonly holders: readonly {
    readonly attachment: string;
    readonly kind: 'taken' | 'export' | 'server';
    readonly host: string;
    readonly generation: number;
    readonly sinceUs: number;
    readonly isConnected: boolean;
  }[];
  /** The plain exports that may not write until they are released. */
  readonly fenced: readonly string[];
}

export interface EngineTake {
  readonly volume: string;
  readonly attachment: string;
  readonly host?: string | undefined;
  readonly force?: boolean | 'idle' | undefined;
  readonly beside?: string | undefined;
}

export type EngineIoPoint = { readonly endS: number } & Record<
  'read' | 'write' | 'flush',
  { readonly perS: number; readonly bytesPerS: number; readonly latencyMs: number | undefined }
>;

export interface EngineReport {
  readonly id: string;
  readonly sizeBytes: number;
  readonly durability: 'local' | 'replicated';
  readonly oldestMs: number | undefined;
  readonly holding: EngineHolding;
  readonly space:
    | { readonly liveBytes: number; readonly pinnedBytes: number; readonly storedBytes?: number }
    | undefined;
  /** The deleted volumes whose data stays for this clone. Other clones may share them. */
  readonly deletedParents: readonly {
    readonly id: string;
    readonly project: string;
    readonly keptBytes: number;
  }[];
  readonly connections: readonly EngineConnection[];
  readonly io: readonly EngineIoPoint[];
}

export interface VolumeEngine {
  /** Opens no volume, and leaves out volumes that are not ready. `io` needs a span. */
  report(
    ids: readonly string[],
    span?: 'minutes' | 'hour' | 'day',
  ): Promise<{
    readonly volumes: readonly EngineReport[];
    /** Every gateway answered. */
    readonly isComplete: boolean;
    readonly untilS: number;
    readonly stepS: number;
  }>;
  get(id: string): Promise<EngineVolume>;
  /** One page of a project's volumes, ordered by ID. */
  list(
    project: string,
    page: { readonly marker?: string },
  ): Promise<{ readonly entries: readonly EngineVolumeEntry[]; readonly next: string | undefined }>;
  create(spec: {
    readonly id: string;
    readonly name: string;
    readonly project: string;
    readonly sizeBytes: number;
    readonly from?: EngineSource;
    readonly qos?: EngineQos;
    readonly retentionS?: number;
    readonly durability?: 'local' | 'replicated';
    readonly disks?: 'ssd' | 'hdd';
    readonly encryption?: EngineEncryption;
    readonly sealed?: boolean;
    readonly replace?: EngineReplacement;
  }): Promise<EngineVolume>;
  /** `new` deletes the old content; `old` restores the old content and deletes the new content. */
  settleReplacement(volume: string, replacement: string, keep: 'new' | 'old'): Promise<void>;
  delete(
    id: string,
    options?: {
      readonly force?: boolean;
      /** With `force`: fails `volume-in-use` for a volume that `connected` reports. */
      readonly unlessConnected?: boolean;
      readonly cascade?: boolean;
    },
  ): Promise<void>;
  /** Returns the volumes that have an NBD client other than a guest, or an iSCSI initiator. */
  connected(ids: readonly string[]): Promise<readonly string[]>;
  /** Writers are stored, so the result includes the clients that an outage has disconnected. */
  writers(id: string): Promise<readonly EngineWriter[]>;
  holding(id: string): Promise<EngineHolding>;
  /** Gives the attachment the volume and new credentials, or fails with `volume-held`. */
  take(request: EngineTake): Promise<number>;
  giveBack(volume: string, attachment: string, generation?: number): Promise<void>;
  /**
   * Releases the holders and the fenced exports that have no connection. Returns the released
   * holders.
   */
  releaseWriters(id: string): Promise<readonly EngineWriter[]>;
  extend(id: string, sizeBytes: number): Promise<EngineVolume>;
  /** Disconnects the clients of an attachment, so that they see the volume's new size. */
  reconnect(id: string, attachment: string): Promise<void>;
  change(
    id: string,
    change: Partial<EngineTypeSettings> & {
      readonly name?: string;
      readonly project?: string;
      readonly mirror?: boolean;
      /** Earlier times can no longer be recovered. */
      readonly keptSinceUs?: number;
    },
  ): Promise<EngineVolume>;
  /** Rewraps the data keys without rewriting any data. */
  rekey(id: string, keyId: string): Promise<EngineVolume>;
  snapshot(
    volume: string,
    spec: {
      readonly id?: string;
      readonly name?: string;
      readonly atMs?: number;
      readonly keepS?: number;
    },
  ): Promise<EngineSnapshot>;
  /** Snapshots several volumes atomically. The map is from volume ID to snapshot ID. */
  snapshotTogether(snapshotIds: ReadonlyMap<string, string>): Promise<readonly EngineSnapshot[]>;
  listSnapshots(volume: string): Promise<readonly EngineSnapshot[]>;
  deleteSnapshot(volume: string, snapshot: string): Promise<void>;
  /** A snapshot's data, for a volume that must share no blobs with it. */
  contents(volume: string, snapshot: string): Promise<EngineBytes>;
  revert(
    volume: string,
    to: { readonly snapshot: string } | { readonly atMs: number },
    id: string,
    /** Keeps the state before the revert as a snapshot whose ID begins with `prefix`. */
    undo?: { readonly prefix: string; readonly name: string; readonly keepS: number },
  ): Promise<EngineVolume>;
  attach(request: {
    readonly id?: string;
    readonly volume: string;
    readonly mode?: 'rw' | 'ro';
    readonly note?: string;
    readonly multiattach?: boolean;
    /** Serves this snapshot, read-only. */
    readonly snapshot?: string;
    /** An existing attachment that has a record keeps that record. */
    readonly record?: string;
    /** Changes only the record, and fails if the attachment is missing. */
    readonly replaces?: boolean;
  }): Promise<EngineCredentials>;
  credentials(volume: string, attachment: string): Promise<EngineCredentials>;
  detach(volume: string, attachment: string, options?: { readonly force?: boolean }): Promise<void>;
  backup(request: {
    readonly id: string;
    readonly volume: string;
    readonly snapshot: string;
    readonly name: string | undefined;
    readonly volumeName: string | undefined;
    /** Opens the backup where the volume's key does not exist. */
    readonly passphrase?: string | undefined;
    /**
     * If the parent cannot be restored, the backup is a full backup, and `onFull` gets the reason.
     */
    readonly parent?: EngineBackupRecord;
    readonly onFull?: (reason: string) => void;
    /** Called if unchanged data was sent again, because the parent's copy is damaged. */
    readonly onRepaired?: (bytes: number) => void;
    readonly store: EngineBackupStore;
    readonly prefix: string;
    readonly onProgress?: (progress: EngineProgress) => void;
    readonly signal?: AbortSignal;
  }): Promise<EngineBackupRecord>;
  /** Fails when an object of the backup, or of a backup that it builds on, is missing. */
  checkBackup(request: {
    readonly record: EngineBackupRecord;
    readonly store: EngineBackupStore;
    readonly signal?: AbortSignal;
    /** Checks only the manifests and the first data, so that a request can wait for it. */
    readonly isBrief?: boolean;
  }): Promise<void>;
  /** Also for a backup that did not finish. */
  deleteBackup(request: {
    readonly record: Pick<EngineBackupRecord, 'prefix'>;
    readonly store: EngineBackupStore;
  }): Promise<void>;
  restore(request: {
    readonly record: EngineBackupRecord;
    readonly store: EngineBackupStore;
    readonly id?: string;
    readonly replace?: EngineReplacement;
    readonly name: string;
    readonly project: string;
    readonly sizeBytes?: number;
    /** The key that the backup must be encrypted with, or null if it must be unencrypted. */
    readonly keyId: string | null;
    /** Encrypts the volume with this key instead of the backup's. */
    readonly newKeyId?: string;
    readonly onProgress?: (progress: EngineProgress) => void;
    readonly signal?: AbortSignal;
  }): Promise<EngineVolume>;
}

/** Users' objects in this cloud's object store. */
export interface VolumeObjects {
  /**
   * Resolves a URI of this cloud, and returns undefined for any other URI. Fails with `missing`
   * both for a missing object and for an object that the reader may not read.
   */
  find(uri: string, reader: SourceReader): Promise<SourceObject | undefined>;
  /** `raw`, or the name of the format that the image service detects. */
  formatOf(source: SourceObject): Promise<string>;
  bytes(source: SourceObject): EngineBytes;
}

export interface VolumeImages {
  /**
   * Fails with `missing` if the caller may not see the image, and `conflict` if it is not active.
   */
  find(imageId: string, token: string): Promise<ImageSource>;
  /** The read-only volume with the image's disk. Undefined while it is being created. */
  volumeOf(imageId: string): Promise<string | undefined>;
  /** Creates a queued image for `fill`, and returns its ID. */
  create(image: NewImage, token: string): Promise<string>;
  /** Gives the image the content of the snapshot, by reference. */
  fill(
    imageId: string,
    source: { readonly volume: string; readonly snapshot: string },
    options: {
      readonly checksums: boolean;
      progress(done: number, total: number, unit: string): void;
    },
  ): Promise<void>;
  /** Deletes an image that will not be filled. */
  abandon(imageId: string): Promise<void>;
}

/** Backup destinations: a project's container in the object store, or an external bucket. */
export interface BackupStores {
  /** Throws `invalid` if the project may not create or import backups there. */
  check(project: string, container: string): void;
  /** Existing backups can be read and deleted even where `check` refuses new backups. */
  open(project: string, container: string): EngineBackupStore;
  /** Undefined for a container of this cloud. */
  findTarget(container: string): { readonly passphrase?: string } | undefined;
}

export interface Projects {
  exists(projectId: string): Promise<boolean>;
}

/** The holders of exports, attachments and transfer offers. */
export interface Users {
  newRecord(token: string): Promise<CredentialRecord>;
  /** Release 0.7 stored the creator of an export as a delegation. */
  recordOfDelegation(delegation: string): Promise<CredentialRecord>;
  /** For a credential of a volume in this project. */
  stateOf(record: CredentialRecord, projectId: string): Promise<CredentialState>;
}
