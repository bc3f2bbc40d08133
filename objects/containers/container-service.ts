/** The container interface that S3 and Swift share. */
import type { WriteOptions } from '#quorum';
import type { Fields, Page } from '../fields.ts';

/** A container's row, from `open` or `resolve`. Object operations take it as their address. */
export interface Container {
  readonly account: string;
  readonly name: string;
  /** A UUID. A container that is deleted and created again gets a new one. */
  readonly id: string;
  readonly createdUs: number;
  readonly modifiedUs: number;
  /** The storage policy of new objects. */
  readonly policy: string;
  /** 1 if the container was never sharded. Otherwise 0, and a shard map locates its rows. */
  readonly shards: number;
  /** User metadata: lower-case names without any header prefix. */
  readonly metadata: Fields;
  /** Fields of the S3 and Swift APIs, such as `read-acl` and `write-acl`. */
  readonly system: Fields;
  /** Absent if a release up to 0.5 may have handed off a write to this container. */
  readonly strictOnly?: true;
  /** Rises with each change of the versioning state (`epochs/row-epoch.ts`). Absent for 0. */
  readonly epoch?: number;
  /** When the present versioning state began (`versions/settle-head.ts`). */
  readonly versioningSinceUs?: number;
}

export interface ContainerUsage {
  readonly objects: number;
  readonly bytes: number;
  /** Noncurrent versions and delete markers, and their bytes. Absent if never versioned. */
  readonly versions?: number;
  readonly versionBytes?: number;
}

/** Everything that a container stores. */
export interface Holdings {
  /** Current objects. */
  readonly objects: number;
  /** Noncurrent versions and delete markers. */
  readonly versions: number;
  /** Unfinished multipart uploads, and their parts. */
  readonly uploads: number;
  readonly parts: number;
  /** The bytes of all the above, and of the conflicts that this region keeps. */
  readonly bytes: number;
}

export interface CreateContainer {
  readonly account: string;
  readonly name: string;
  readonly policy?: string;
  readonly metadata?: Fields;
  readonly system?: Fields;
  /**
   * For S3 buckets: fails `container-name-taken` if another account owns the name. Otherwise the
   * name is registered only if it is free.
   */
  readonly globalName?: boolean;
  /** Leaves a free name unregistered, because another region has given it to another account. */
  readonly skipsRegistry?: boolean;
  /** Fails `container-exists` instead of returning an existing container. */
  readonly exclusive?: boolean;
  /**
   * The creation time of a bucket from a backup. Such a bucket keeps its policy even on too few
   * devices.
   */
  readonly restoredFromUs?: number;
  /** As in `ContainerChange`. */
  readonly isAdopted?: boolean;
}

export interface ContainerChange {
  /** Only for `Conversions`. */
  readonly policy?: string;
  readonly metadata?: Fields;
  readonly system?: Fields;
  /**
   * The request sets the versioning state. Such a request raises the fence even if the state is
   * unchanged, because an earlier attempt may have failed before the fence.
   */
  readonly setsVersioning?: boolean;
  /**
   * The request sets who has access, or a rule. An asynchronous bucket's home region gets the
   * request even if this region has these settings already, because this region's settings may be
   * stale.
   */
  readonly isBinding?: boolean;
  /** Another region has accepted these settings, so this region must not refuse them. */
  readonly isAdopted?: boolean;
}

export interface ListObjects {
  readonly prefix?: string;
  readonly delimiter?: string;
  /** Exclusive start. */
  readonly marker?: string;
  /** Inclusive start, the alternative to `marker`. */
  readonly from?: string;
  /** Exclusive end. */
  readonly endMarker?: string;
  readonly reverse?: boolean;
  /** 1 to 10,000 entries, rows and prefixes together. */
  readonly limit: number;
}

/** An object, or a `prefix` for the names that were collapsed at the delimiter. */
export type ObjectListEntry = ObjectSummary | PrefixEntry;

export interface PrefixEntry {
  readonly prefix: string;
  readonly name?: never;
  readonly owner?: never;
}

export interface ObjectSummary {
  readonly prefix?: never;
  readonly name: string;
  /** The size that a GET returns. For a static large object, the sum of its segments. */
  readonly size: number;
  /** Without quotes: 32 hex digits, `…-N` for multipart. */
  readonly etag: string;
  readonly contentType: string;
  readonly modifiedUs: number;
  /** Absent in unversioned containers and for the `null` version. */
  readonly versionId?: string;
  /** The fields of a symlink, for `linkTarget`. */
  readonly link?: Fields;
  /** The ETag that a GET of a static large object returns. */
  readonly sloEtag?: string;
  /** Absent for the standard class. */
  readonly storageClass?: string;
  readonly checksums?: Fields;
  /** What compression saves in one copy. Absent unless the object is compressed. */
  readonly savedBytes?: number;
  /** Absent if the container's account owns the object. */
  readonly owner?: string;
}

/** An entry of a version listing, which is sorted by name and then newest first. */
export type VersionListEntry = VersionSummary | PrefixEntry;

export interface VersionSummary extends ObjectSummary {
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
  /** The `versionMarker` that continues after this entry. The ID `null` cannot serve as one. */
  readonly position: string;
}

export interface ListVersions {
  readonly prefix?: string;
  readonly delimiter?: string;
  /** Exclusive start. With `versionMarker`, the listing continues within this name. */
  readonly nameMarker?: string;
  /** A version id, or an entry's `position`. */
  readonly versionMarker?: string;
  readonly limit: number;
}

/** `off` means that versioning was never enabled. */
export type Versioning = 'off' | 'enabled' | 'suspended';

export interface ContainerService {
  /**
   * Uses the cache, and fails `container-missing`. Changes by this process or another member appear
   * at once, and others within `containerCacheMs`.
   */
  open(account: string, name: string): Promise<Container>;
  /** Like `open`, but synchronous. Undefined on a cache miss. */
  findCached(account: string, name: string): Container | undefined;
  /** Looks in the caller's account, then in the global registry. Fails `container-missing`. */
  resolve(name: string, account: string | undefined): Promise<Container>;
  /** The exact totals of the object and version tables. */
  usage(container: Container): Promise<ContainerUsage>;
  /** The figures that users see. With very many unfinished uploads they may be seconds old. */
  holdings(container: Container): Promise<Holdings>;
  create(
    request: CreateContainer,
  ): Promise<{ readonly container: Container; readonly created: boolean }>;
  /**
   * Changes the container atomically, if `checkBucketChange` allows it. `change` may run again, and
   * throws to refuse. Fails `container-missing` if another container has taken the name. Only
   * with `isOwner` can an internal container change.
   */
  update(
    container: Pick<Container, 'account' | 'name' | 'id'>,
    change: (present: Container) => ContainerChange,
    options?: Pick<WriteOptions, 'frees'> & { readonly isOwner?: boolean },
  ): Promise<Container>;
  /** Fails `container-missing` or `container-not-empty`. */
  delete(account: string, name: string): Promise<void>;
  list(container: Container, request: ListObjects): Promise<Page<ObjectListEntry>>;
  listVersions(container: Container, request: ListVersions): Promise<Page<VersionListEntry>>;
  /** Removes one container from the cache, or all of them. */
  forget(account?: string, name?: string): void;
  /** From now on, changes fail `container-internal`, except those of `ObjectRef.isOwner`. */
  makeInternal(container: Container): Promise<void>;
  /** Sets `strictOnly` in the account's containers. No handoff may have a row. */
  endHandoffChecks(account: string, signal?: AbortSignal): Promise<void>;
}
