/**
 * What the volume service asks of its neighbours; `server/` hands them in. The block gateway's volume service has the shape of
 * `VolumeEngine`, whose calls may be repeated with the same id.
 */

import type { ImageSource, NewImage, SourceObject, SourceReader } from '#cloud/api';
import type { SparseBytes } from '#common/system/sparse';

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

/** Bytes that the gateway shares where it can, and reads otherwise; only handed through. */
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

/** What of a volume's type the gateway keeps to. */
export interface EngineTerms {
  readonly qos: EngineQos;
  /** For how long any instant of it is kept; 0 for not at all. */
  readonly retentionS: number;
  /** What a flush waits for; the gateway's own choice when left out. */
  readonly durability?: 'local' | 'replicated';
}

export interface EngineVolume {
  readonly id: string;
  readonly name: string;
  readonly sizeBytes: number;
  /** `ready`, or what is being done to it. */
  readonly state: string;
  /** It is the disk of an image, and only read. */
  readonly sealed: boolean;
  /** Clients can only read it. */
  readonly mirror?: boolean;
  readonly durabilityChosen?: boolean;
  readonly encryption?: EngineEncryption;
  /** The oldest instant that it can be read as of, in milliseconds since 1970; absent when it keeps no past. */
  readonly oldestMs?: number;
}

export interface EngineListed {
  readonly id: string;
}

export interface EngineSnapshot {
  readonly id: string;
  readonly name: string;
  readonly sizeBytes: number;
}

/** What a client of NBD needs. */
export interface EngineCredentials {
  readonly id: string;
  readonly volume: string;
  readonly mode: 'rw' | 'ro';
  readonly exportName: string;
  readonly pskIdentity: string;
  readonly pskKey: string;
}

export interface EngineBackupStore {
  put(name: string, chunks: readonly Buffer[]): Promise<void>;
  get(name: string): Promise<Buffer>;
  has(name: string): Promise<boolean>;
  delete(name: string): Promise<void>;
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

/** New content for a volume that exists: built beside the old one, then swapped in. `settleReplacement` must follow, also after a failure. */
export interface EngineReplacement {
  readonly id: string;
  /** The snapshots that may be deleted with the old content; any other one refuses the replacement. */
  readonly snapshots: readonly string[];
  /** The snapshot that the new content is a copy of; writes since then refuse the replacement. */
  readonly copyOf?: string;
}

export interface VolumeEngine {
  get(id: string): Promise<EngineVolume>;
  /** A project's volumes by id, a page of them behind the marker. */
  list(
    project: string,
    page: { readonly marker?: string },
  ): Promise<{ readonly entries: readonly EngineListed[]; readonly next: string | undefined }>;
  create(spec: {
    readonly id: string;
    readonly name: string;
    readonly project: string;
    readonly sizeBytes: number;
    readonly from?: EngineSource;
    readonly qos?: EngineQos;
    readonly retentionS?: number;
    readonly durability?: 'local' | 'replicated';
    readonly encryption?: EngineEncryption;
    readonly sealed?: boolean;
    readonly replace?: EngineReplacement;
  }): Promise<EngineVolume>;
  /** `new` deletes the old content; `old` brings it back and deletes the new one. */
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
  /** Those of the volumes that have an NBD client other than a guest, or an iSCSI target. */
  connected(ids: readonly string[]): Promise<readonly string[]>;
  extend(id: string, sizeBytes: number): Promise<EngineVolume>;
  change(
    id: string,
    change: Partial<EngineTerms> & {
      readonly name?: string;
      readonly project?: string;
      readonly mirror?: boolean;
    },
  ): Promise<EngineVolume>;
  /** Another key for what is encrypted; no data is written again. */
  rekey(id: string, keyId: string): Promise<EngineVolume>;
  snapshot(
    volume: string,
    spec: { readonly id?: string; readonly name?: string; readonly atMs?: number },
  ): Promise<EngineSnapshot>;
  /** Of several volumes as they are at one instant, by volume the id of its snapshot; all or none. */
  snapshotTogether(snapshotIds: ReadonlyMap<string, string>): Promise<readonly EngineSnapshot[]>;
  listSnapshots(volume: string): Promise<readonly EngineSnapshot[]>;
  deleteSnapshot(volume: string, snapshot: string): Promise<void>;
  /** The bytes of a snapshot, for a volume that is to share nothing with it. */
  contents(volume: string, snapshot: string): Promise<EngineBytes>;
  /** Repeated with the same `id` it changes nothing. */
  revert(volume: string, to: { readonly snapshot: string }, id: string): Promise<EngineVolume>;
  attach(request: {
    readonly id?: string;
    readonly volume: string;
    readonly mode?: 'rw' | 'ro';
    readonly note?: string;
  }): Promise<EngineCredentials>;
  credentials(volume: string, attachment: string): Promise<EngineCredentials>;
  detach(volume: string, attachment: string, options?: { readonly force?: boolean }): Promise<void>;
  backup(request: {
    readonly id: string;
    readonly volume: string;
    readonly snapshot: string;
    /** If this one can no longer be restored, the backup is a full one, and `onFull` is told why. */
    readonly parent?: EngineBackupRecord;
    readonly onFull?: (reason: string) => void;
    readonly store: EngineBackupStore;
    readonly prefix: string;
    readonly onProgress?: (progress: EngineProgress) => void;
    readonly signal?: AbortSignal;
  }): Promise<EngineBackupRecord>;
  /** Fails when an object of the backup, or of one that it builds on, is missing. */
  checkBackup(request: {
    readonly record: EngineBackupRecord;
    readonly store: EngineBackupStore;
    readonly signal?: AbortSignal;
  }): Promise<void>;
  /** Removes a backup's objects; what later backups of its chain need is refused (`conflict`). */
  deleteBackup(request: {
    readonly record: EngineBackupRecord;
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
    /** The key that it must be encrypted with, null for none. */
    readonly keyId: string | null;
    readonly onProgress?: (progress: EngineProgress) => void;
    readonly signal?: AbortSignal;
  }): Promise<EngineVolume>;
}

/** The objects of the cloud's users. */
export interface VolumeObjects {
  /**
   * The object that a URI means, when it is one of this cloud's; undefined for every other URI. Fails `missing` for what is not there or the reader may not
   * read, without telling which.
   */
  find(uri: string, reader: SourceReader): Promise<SourceObject | undefined>;
  /** Its first bytes. */
  head(source: SourceObject): Promise<Buffer>;
  bytes(source: SourceObject): EngineBytes;
}

/** The image service, as far as volumes need it. */
export interface VolumeImages {
  /** Fails `missing` when the caller may not see it, `conflict` when it is not active. */
  find(imageId: string, token: string): Promise<ImageSource>;
  /** The read-only volume that holds its bytes; undefined while it is being made. */
  volumeOf(imageId: string): Promise<string | undefined>;
  /** Registers a queued image; its bytes come by `fill`. Returns its id. */
  create(image: NewImage, token: string): Promise<string>;
  /** The content of the image is that of the volume's snapshot, by reference. */
  fill(
    imageId: string,
    source: { readonly volume: string; readonly snapshot: string },
    options: {
      readonly checksums: boolean;
      progress(done: number, total: number, unit: string): void;
    },
  ): Promise<void>;
  /** The bytes will not come: the image is deleted, or says why it has none. */
  abandon(imageId: string): Promise<void>;
}

/** Where backups of a project go: a container of the object store, as that project, or a bucket elsewhere. */
export interface BackupStores {
  /** Throws `invalid` when no new backup of the project may go there, or be found there. */
  check(project: string, container: string): void;
  /** What is there goes on being read and deleted when `check` would refuse a new one. */
  open(project: string, container: string): EngineBackupStore;
}

/** Names and ids of identity, for tenants that a request names. */
export interface Projects {
  exists(projectId: string): Promise<boolean>;
}
