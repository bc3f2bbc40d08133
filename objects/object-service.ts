/** The operations on objects, which the S3 and Swift APIs call. */
import type { BlobRef, RowRef } from '#quorum';
import type { Container, ContainerService } from './containers/container-service.ts';
import type { BodyKey } from './encryption/body-cipher.ts';
import type { Fields } from './fields.ts';
import type { QuotaClaim } from './quotas/quota-service.ts';
import type { BodyBlob } from './rows/blob-entries.ts';

/** The key for a write, and the fields to store with the object. */
export interface WriteKey extends BodyKey {
  readonly fields: Fields;
  readonly encryptsMetadata?: boolean;
}

export interface ObjectRef {
  readonly container: Container;
  readonly name: string;
  /** Set for a put, a deletion or a lending by the service that owns an internal container. */
  readonly isOwner?: boolean;
}

/**
 * - `plain`: stores its own bytes.
 * - `multipart`: stores its own bytes, from the parts of an upload.
 * - `slo`: a Swift static large object, whose body is a manifest of other objects.
 * - `dlo`: a dynamic large object, which consists of the objects under a prefix.
 * - `symlink`: refers to another object (`symlinks.ts`).
 */
export type ObjectKind = 'plain' | 'multipart' | 'slo' | 'dlo' | 'symlink';

export interface ObjectInfo {
  readonly name: string;
  readonly kind: ObjectKind;
  /** The size of the stored body. For a large object, that is its manifest. */
  readonly size: number;
  /** The ETag of the stored body, without quotes. */
  readonly etag: string;
  readonly contentType: string;
  /** The time of the last write or metadata update. */
  readonly modifiedUs: number;
  /** User metadata: lower-case names without header prefix. */
  readonly metadata: Fields;
  /** Stored HTTP headers, such as `content-encoding` and `cache-control`. */
  readonly headers: Fields;
  /** Fields of the S3 and Swift APIs, such as `slo-etag` and `storage-class`. */
  readonly system: Fields;
  /** Base64 checksums of the whole object by algorithm, and optionally their `type`. */
  readonly checksums: Fields;
  /** The parts of a multipart object, in order. */
  readonly parts?: readonly ObjectPart[];
  /** The expiry time, in seconds since 1970. */
  readonly deleteAtS?: number;
  /** `null` if written while versioning was off or suspended. Absent if never versioned. */
  readonly versionId?: string;
}

export interface ObjectPart {
  readonly number: number;
  readonly size: number;
  /** Hex MD5. */
  readonly etag: string;
}

/** Evaluated atomically against the present object. ETags without quotes; `*` is any object. */
export interface WriteConditions {
  readonly ifMatch?: readonly string[];
  readonly ifNoneMatch?: readonly string[];
  readonly ifUnmodifiedSinceS?: number;
  /** The object must have exactly this size, and this modification time in seconds. */
  readonly ifSize?: number;
  readonly ifModifiedAtS?: number;
  /** As `ifUnmodifiedSinceS`, to the microsecond. */
  readonly ifUnmodifiedSinceUs?: number;
  /** The object expires at exactly this second. */
  readonly ifDeleteAtS?: number;
  /** These system fields have these values. An absent field is the empty string. */
  readonly ifSystem?: Fields;
}

/** The size and MD5 of a received body. */
export interface ReceivedBody {
  readonly size: number;
  /** In hexadecimal. */
  readonly md5: string;
}

/** The fields that are stored with an object. Absent fields are empty. */
export interface ObjectFields {
  readonly contentType?: string;
  readonly metadata?: Fields;
  readonly headers?: Fields;
  readonly system?: Fields;
  readonly checksums?: Fields;
  readonly deleteAtS?: number;
}

/** Removes framing, such as `aws-chunked`, from a body. Throws if it is malformed. */
export interface BodyFraming {
  /** Data that `push` has yet to return. */
  readonly leftBytes: number;
  /** Returns the parts of the input that are data. */
  push(input: Buffer): readonly Buffer[];
  end(): void;
}

/** A streamed body. A reader uses either iteration or `nextChunk`. */
export interface BodySource extends AsyncIterable<Buffer> {
  /**
   * Returns the next pooled chunk, or undefined at the end. `sizeOf` is called once bytes have
   * arrived, and gives the chunk's largest size. Large chunks are aligned for direct I/O.
   */
  nextChunk?(sizeOf: () => number, framing?: BodyFraming): Promise<Buffer | undefined>;
  /** A reader that stops calling `nextChunk` before the end calls this, to free pooled memory. */
  abandon?(): void;
  /** Replaces a lower `objectBytesMax`, for a protocol that cannot upload in parts. */
  readonly bytesMax?: number | undefined;
}

export interface PutObject extends ObjectRef, ObjectFields {
  /**
   * If reading the body throws, nothing becomes visible. Chunks are neither changed nor retained.
   */
  readonly body: Buffer | BodySource;
  /** The stored object that `body` reads. That object's blobs are shared where possible. */
  readonly copyOf?: CopiedBytes | undefined;
  /** If set, a shorter or longer body fails. */
  readonly length?: number;
  /** In hexadecimal. */
  readonly expectedMd5?: string;
  readonly conditions?: WriteConditions;
  readonly kind?: ObjectKind;
  /** Lets full devices accept the put. This is for an empty object that records a deletion. */
  readonly frees?: boolean;
  /** The put enlarges the claim before it stores bytes beyond it. The caller releases the claim. */
  readonly quota?: QuotaClaim;
  /** Encrypts the body, and adds the encryption fields to the object. */
  readonly encryption?: WriteKey;
  /** The original time of an object that was written elsewhere. Defaults to now. */
  readonly modifiedUs?: number;
  /**
   * Called after `length` and `expectedMd5` are verified, before the object is visible. It throws
   * to refuse, for example for a trailing checksum, and may add fields.
   */
  readonly onBodyEnd?: (facts: ReceivedBody) => ObjectFields | undefined;
}

/** An object's fields, with a reader for its body. */
export interface StoredObject {
  readonly info: ObjectInfo;
  /** The whole body when it is small enough to be stored in the row. */
  readonly inline: Buffer | undefined;
  /** Streams a range with read-ahead. Ending the iteration stops the read. */
  read(offset: number, length: number): AsyncIterable<Buffer>;
  /** Absent unless the bytes are in blobs of this cloud. */
  readonly origin?: BlobOrigin;
}

/** What `blobs/share-blobs.ts` needs to share an object's blobs. */
export interface BlobOrigin {
  readonly holder: RowRef & { readonly claim: string };
  readonly blobs: readonly BodyBlob[];
  /** When the row was read, by the monotonic clock. */
  readonly openedMs: number;
  /**
   * Fails unless the row still has the blobs. Afterwards the row states that its blobs are shared.
   */
  confirm(frees: boolean): Promise<void>;
}

export interface CopiedBytes {
  /** The caller must already be authorized to read the object. */
  readonly object: StoredObject;
  /** The body computes a checksum, and must be read even if the blobs are shared. */
  readonly needsReading?: boolean;
}

export interface CopyObject {
  /** The caller must already be authorized to read the source. */
  readonly source: StoredObject;
  readonly target: ObjectRef;
  /** Replaces all of the source's fields; if absent, the source's fields are kept. */
  readonly fields?: ObjectFields;
  readonly conditions?: WriteConditions;
  readonly encryption?: WriteKey;
}

export interface SharedSource extends ObjectRef {
  /** Nothing is shared if the object has another ETag by now. */
  readonly etag?: string;
}

export interface ShareBlobs {
  /** Objects with their own blobs, in order. The caller must be authorized to read them. */
  readonly sources: readonly SharedSource[];
  readonly target: ObjectRef;
}

export interface PutOutcome {
  readonly info: ObjectInfo;
  /** Whether an object was replaced, according to the replicas that responded. */
  readonly replaced: boolean;
}

export interface VersionChoice {
  /** Absent for the current version. */
  readonly versionId?: string;
}

export interface ReadChoice extends VersionChoice {
  /** The key of an SSE-C object. */
  readonly customerKey?: Buffer;
}

export interface UpdateOptions extends VersionChoice {
  /** Leaves `modifiedUs` unchanged. */
  readonly keepModified?: boolean;
  /** System fields that the update sets even if they keep their value, for concurrent updates. */
  readonly sets?: readonly string[];
  /** The update only sets the object lock, which an asynchronous bucket's home region decides. */
  readonly changesLock?: boolean;
  /** Lets the update weaken a retention in governance mode. The caller must be authorized. */
  readonly bypassGovernance?: boolean;
  /**
   * Lets full devices accept the update. This is for changes that allow a deletion, such as an
   * expiry time.
   */
  readonly frees?: boolean;
}

/** The version that is about to be deleted, read atomically with the deletion. */
export interface DeletionCandidate {
  /** The container with its current settings. */
  readonly container: Container;
  readonly info: ObjectInfo;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
  /** A delete marker that is the only version of its name. */
  readonly isExpiredMarker: boolean;
  /** For a noncurrent version, when its successor was written, or a rollback to it ended. */
  readonly noncurrentSinceUs: number | undefined;
  /** How many noncurrent versions are newer, counted up to `newerCountedMax`. */
  readonly newerNoncurrent: number;
}

export interface DeleteOptions extends VersionChoice {
  /**
   * For lifecycle rules: fails `condition-failed` unless a version exists and satisfies this
   * predicate, which may be called more than once.
   */
  readonly onlyIf?: (facts: DeletionCandidate) => boolean;
  readonly newerCountedMax?: number;
  /** Set by an asynchronous bucket: see `regions/stamps/confirmations.ts`. */
  readonly confirmed?: ReadonlySet<string>;
  readonly conditions?: WriteConditions;
  /** Deletes a version despite a lock in governance mode. The caller must be authorized. */
  readonly bypassGovernance?: boolean;
  /**
   * For Swift: leaves a versioned name without a current version. No delete marker is created, and
   * no older version becomes current. A current `null` version is deleted permanently.
   */
  readonly leaves?: 'nothing';
  /** Called before a delete marker that hides nothing is written. Throws to refuse. */
  readonly admitMarker?: () => Promise<void>;
  /** The marker is a replica, and has this version ID in another cloud. */
  readonly replicaOf?: string;
  /**
   * Fails `condition-failed` unless the current version or delete marker has this position, and
   * would be kept. Empty if there must be no current entry.
   */
  readonly ifCurrent?: string;
}

export interface DeleteOutcome {
  /** Whether the object, or the requested version, existed. */
  readonly existed: boolean;
  /** The ID of the permanently deleted version, or of the new delete marker. */
  readonly versionId?: string;
  /** A delete marker was created or deleted. */
  readonly deleteMarker?: boolean;
}

export interface ObjectOperations {
  put(request: PutObject): Promise<PutOutcome>;
  /**
   * Fails `version-missing`, `delete-marker` if the version is a delete marker, or
   * `object-missing`, also after `deleteAtS`. Behind a delete marker, the failure has the facts
   * `deleteMarker` and `versionId`.
   */
  get(ref: ObjectRef, choice?: ReadChoice): Promise<StoredObject>;
  head(ref: ObjectRef, choice?: VersionChoice): Promise<ObjectInfo>;
  /**
   * Replaces the object's fields atomically. `change` may run again, and throws to refuse.
   * Fails `version-locked` for a change that Object Lock forbids.
   */
  update(
    ref: ObjectRef,
    change: (present: ObjectInfo) => ObjectFields,
    options?: UpdateOptions,
  ): Promise<ObjectInfo>;
  /**
   * Like `update`, and also rewrites the blobs under the policy of the new storage class. Fails
   * `condition-failed` if the object is overwritten meanwhile.
   */
  move(
    ref: ObjectRef,
    change: (present: ObjectInfo) => ObjectFields,
    options?: UpdateOptions,
  ): Promise<ObjectInfo>;
  /**
   * Without a version ID, creates a delete marker in a versioned container. Conditions are atomic:
   * a missing object passes them all, and an object behind a marker matches only `*`.
   */
  delete(ref: ObjectRef, options?: DeleteOptions): Promise<DeleteOutcome>;
  /** Makes a noncurrent version current under its own ID. Fails `version-missing`. */
  restore(ref: ObjectRef, choice: Required<VersionChoice>): Promise<ObjectInfo>;
  /** A `put` with `copyOf`. */
  copy(request: CopyObject): Promise<PutOutcome>;
  /** Copies by sharing blobs, even on a full cluster. False if either container is versioned. */
  link(source: ObjectRef, target: ObjectRef): Promise<boolean>;
  /**
   * Creates the target by sharing the sources' blobs, which then outlive the sources. Only for
   * an unversioned target. Undefined for inline or SSE-C sources. Fails `object-missing`, or
   * `segment-changed` if a source is replaced meanwhile.
   */
  lend(request: ShareBlobs): Promise<ObjectInfo | undefined>;
  /**
   * Like `lend`, but the target is a pin, whose blobs are returned for direct reading. The blobs
   * stay until the pin is deleted. Also undefined for encrypted or erasure-coded sources. The
   * target's container becomes internal.
   */
  hold(request: ShareBlobs): Promise<readonly BlobRef[] | undefined>;
}

/** The operations that following symlinks and reading large objects need. */
export interface ReadableObjects {
  readonly containers: Pick<ContainerService, 'open' | 'list'>;
  readonly objects: Pick<ObjectOperations, 'get'>;
}
