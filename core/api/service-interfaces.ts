/**
 * Types that one service provides and another uses. Services may not import each other, so
 * `server/` connects them. An interface of which the consuming service needs only a part is
 * declared in that service.
 */
import type { AnyTransaction } from '#core/state';

/** An image from which a volume or a server's disk can be created. */
export interface ImageSource {
  readonly id: string;
  readonly name: string;
  /** The read-only volume with the image's disk. Undefined while it is being created. */
  readonly volumeId?: string | undefined;
  readonly virtualBytes: number;
  readonly minDiskGib: number;
  readonly minRamMib: number;
  readonly sizeBytes: number;
  readonly checksum: string | null;
  readonly containerFormat: string;
  readonly diskFormat: string;
  readonly properties: Readonly<Record<string, string>>;
}

/** An image that is to be filled from a volume. */
export interface NewImage {
  readonly name: string;
  readonly containerFormat: string;
  readonly diskFormat: string;
  readonly visibility: string;
  readonly protected: boolean;
  readonly properties: Readonly<Record<string, string>>;
}

/** A user's object, as it was when an image or a volume of it was requested. */
export interface SourceObject {
  readonly account: string;
  readonly container: string;
  readonly object: string;
  /** The object must still have this ETag when it is read. */
  readonly etag: string;
  readonly sizeBytes: number;
  /**
   * Access to a manifest's segments was checked too, so a plain object must not become a manifest.
   */
  readonly isManifest?: boolean | undefined;
  /** A manifest must still lead to the segments that were checked. */
  readonly segmentsDigest?: string;
}

/** The caller with whose rights a `SourceObject` is resolved. */
export interface SourceReader {
  readonly token: string;
  readonly projectId: string | undefined;
  /** For the conditions of a bucket policy. Work without a request has no address and no TLS. */
  readonly client?: { readonly remoteAddress: string; readonly isSecure: boolean };
}

/** A resource that needs a volume key. */
export interface KeyHolder {
  /** `operator-backups` are those of `pileus volume backup`, which belong to no project. */
  readonly kind: 'volumes' | 'backups' | 'images' | 'operator-backups';
  readonly id: string;
}

export interface KeyOwner {
  readonly projectId: string;
  readonly userId: string;
}

export interface VolumeKeySpec extends KeyOwner {
  readonly id: string;
  readonly name: string;
}

/** The keys of encrypted volumes, which are secrets of the key manager. */
export interface VolumeKeys {
  /**
   * Creates the key unless it exists. Fails with `denied` if the key belongs to another project.
   */
  ensure(spec: VolumeKeySpec): Promise<void>;
  /** Registers a consumer, and copies the key to the object store. Ignores an unknown key. */
  hold(id: string, holder: KeyHolder): Promise<void>;
  /** The key is deleted with its last holder. */
  release(id: string, holder: KeyHolder): Promise<void>;
  /** Whether the key exists and belongs to the project. */
  owned(id: string, projectId: string): Promise<boolean>;
  /** Whether a project has another resource that needs the key. */
  heldByOthers(id: string, holder: KeyHolder): Promise<boolean>;
  /** Transfers the key in its volume's transaction. The previous readers lose their access. */
  move(transaction: AnyTransaction, id: string, to: KeyOwner): Promise<void>;
}

export interface VolumeForServer {
  readonly id: string;
  readonly sizeGib: number;
  readonly bootable: boolean;
  readonly status: string;
  readonly multiattach: boolean;
  readonly imageProperties: Readonly<Record<string, string>>;
}

/** A volume that is to be deleted with its server. */
export interface VolumeTermination {
  readonly attachmentId: string;
  readonly volumeId: string;
  readonly projectId: string;
  /**
   * Set for a server that was never built. The volume is then deleted even without the attachment,
   * if it still belongs to the project and has not been used or changed since this time.
   */
  readonly unusedSinceUs: number | undefined;
}

/** An image, or a volume of the engine that holds an earlier state of the volume to reimage. */
export type ReimageSource =
  (ImageSource & { readonly volumeId?: string | undefined }) | { readonly copyOf: string };

export interface ReimageOptions {
  readonly signal: AbortSignal;
  /** Runs in the transaction that begins the operation, and may refuse the operation. */
  check(transaction: AnyTransaction): Promise<void>;
}

/** The volume service, as servers use it. Every call is idempotent for one attachment ID. */
export interface ServerVolumes {
  /**
   * Fails with `missing` if the project has no such volume. Outside of a transaction, it also fails
   * with `invalid` if a client without an attachment is using the volume.
   */
  find(volumeId: string, projectId: string, transaction?: AnyTransaction): Promise<VolumeForServer>;
  /** Fails with `invalid` if the volume is in use. Requests reserve in their own transaction. */
  reserve(
    request: {
      readonly attachmentId: string;
      readonly volumeId: string;
      readonly projectId: string;
      readonly serverId: string;
    },
    transaction?: AnyTransaction,
  ): Promise<void>;
  connect(
    attachmentId: string,
    connector: { readonly host: string; readonly mountpoint: string },
  ): Promise<{ readonly exportName: string; readonly readOnly: boolean }>;
  /** Records that the guest has the volume. */
  complete(attachmentId: string): Promise<void>;
  /** Runs in the transaction that begins or abandons a detach, because clients poll the status. */
  setDetaching(transaction: AnyTransaction, attachmentId: string, is: boolean): Promise<void>;
  release(attachmentId: string, options?: { readonly force?: boolean }): Promise<void>;
  /** Detaches by force, and deletes the volume unless it has other attachments or snapshots. */
  releaseAndDelete(request: VolumeTermination): Promise<void>;
  /** Fails with `invalid` if the image cannot replace the volume's content. */
  checkReimage(volumeId: string, image: ReimageSource, transaction?: AnyTransaction): Promise<void>;
  /** Replaces the volume's content with the image's, or fails and leaves it unchanged. */
  reimage(volumeId: string, image: ReimageSource, options: ReimageOptions): Promise<void>;
}
