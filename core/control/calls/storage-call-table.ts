/** The operator calls behind `pileus bucket`, `pileus quota` and `pileus verify`. */
import { Type } from 'typebox';
import type {
  CompressionSaving,
  ConversionState,
  FolderUsage,
  ShardState,
  UsagePosition,
} from '#objects';
import type {
  AccessAnswer,
  AccessList,
  BucketPath,
  BucketState,
  LockOption,
  PublicBlock,
  PublicState,
  RestorePreview,
  RestoreStatus,
  TaskStatus,
} from '#proxy';

import type { VerifyPage } from '#replicator/verify/index';
import { flag, integer, name, optional, takes, text } from '#wire/operator/call-table';

export const erasureCode = Type.Object({ k: integer(1, 48), m: integer(1, 16) });

interface OfProject {
  readonly project: string;
  readonly project_id: string;
}

export type BucketSummary = Omit<BucketState, 'grants'> & OfProject;

export interface BucketDetails extends BucketSummary {
  readonly grants: readonly (BucketState['grants'][number] & {
    /** The ID if the user was deleted. */
    readonly user: string;
    /** What the decision on access allows the user, by this grant or otherwise. */
    readonly can?: readonly string[];
  })[];
  readonly sharding: ShardState;
  /** Such as `4+2`. */
  readonly erasure_code: string | null;
  /** The objects and versions that a running conversion has finished. */
  readonly converted_objects: number | null;
  readonly disks?: ConversionState['disks'];
  readonly has_disk_classes?: boolean;
  readonly unconverted?: ConversionState['unconverted'];
  /** Only from `bucket-show`, since the estimate reads a page of rows. */
  readonly compression?: CompressionSaving;
  readonly expire_days?: number | null;
  readonly expire_versions_days?: number | null;
  readonly expire_uploads_days?: number | null;
  readonly object_lock?: LockOption | null;
  readonly lifecycle_rules?: number;
  /** The number of `lifecycle_rules` that only move objects to another class. */
  readonly transition_rules?: number;
  readonly refuses_v2_links?: boolean;
  readonly encryption?: string | null;
  readonly cors_origins?: readonly string[];
  /** The addresses of the bucket's website. `/~BUCKET/` redirects to the first. */
  readonly website_urls?: readonly string[];
}

/** Null means no limit. */
export interface RateLimits {
  readonly requests_per_second: number | null;
  readonly bytes_per_second: number | null;
}

export interface ProjectQuotas extends OfProject {
  /** By resource, such as `object.bytes` or `volume.gigabytes`. A null limit means none. */
  readonly quotas: Readonly<
    Record<string, { readonly used: number; readonly limit: number | null }>
  >;
  /** Absent in a cloud of an earlier release. */
  readonly rates?: RateLimits & {
    /** Only the buckets that have a limit. */
    readonly buckets: readonly (RateLimits & { readonly name: string })[];
  };
}

/** A project, and the last bucket that was listed if the project has more. */
export interface Cursor {
  readonly id: string;
  readonly name: string;
  readonly marker?: string;
}

/** A page may be empty although another page follows. */
export interface CallPage<Entry> {
  readonly entries: readonly Entry[];
  readonly next?: Cursor | undefined;
}

export const cursor = optional(Type.Object({ id: name, name, marker: optional(text(256)) }));
const bucket = { container: text(256), project: optional(name) };
/** -1 removes the limit. */
const limit = integer(-1, Number.MAX_SAFE_INTEGER);
const quota = { quotaBytes: optional(limit), quotaObjects: optional(limit) };
export const access = Type.Enum(['off', 'read', 'list']);
export const publicBlocks = [
  'BlockPublicAcls',
  'IgnorePublicAcls',
  'BlockPublicPolicy',
  'RestrictPublicBuckets',
] as const satisfies readonly PublicBlock[];
export const blocks = optional(Type.Array(Type.Enum(publicBlocks), { maxItems: 4 }));

const count = integer(0, Number.MAX_SAFE_INTEGER);
const prefix = Type.String({ maxLength: 1_024 });
const days = optional(integer(1, 2 ** 31 - 1));
const lifecycleRule = Type.Object({
  id: name,
  prefix: optional(prefix),
  ...{ expireDays: days, expireVersionsDays: days, expireUploadsDays: days },
});
export const requester = Type.Object({
  token: text(8_192),
  address: Type.String(),
  isSecure: Type.Boolean(),
  headers: Type.Record(Type.String(), Type.String()),
});
/** The control API passes on its request. */
const bucketFor = { ...bucket, requester: optional(requester) };
const restore = {
  ...bucketFor,
  prefix,
  mode: Type.Enum(['revert', 'undelete']),
  atMs: integer(0, 9e12),
};
const key = Type.String({ maxLength: 1_024 });
const ofTask = { id: text(64), requester: optional(requester) };
export const taskAction = Type.Enum(['copy', 'move', 'delete', 'delete-bucket']);
export const taskTarget = Type.Object({ bucket: text(256), from: key, to: key });
export const selectedMax = 1_000;
const selected = Type.Object({
  key,
  isFolder: flag,
  versionId: optional(text(1_024)),
  etag: optional(text(128)),
});
const verifyCursor = Type.Object({
  position: optional(
    Type.Object({
      key: Type.Object({ table: Type.String(), partition: Type.String(), hash: count }),
      within: optional(Type.String()),
      item: optional(Type.Object({ table: Type.String(), sort: Type.String() })),
    }),
  ),
  counts: Type.Object({
    ...{ buckets: count, objects: count, volumes: count, snapshots: count },
    ...{ lost: count, unavailable: count, degraded: count },
  }),
  hasGap: flag,
  causes: count,
  workMs: Type.Number(),
});

export const storageCallTable = {
  verify: takes({
    name: optional(text(256)),
    projectId: optional(text(256)),
    deep: flag,
    assumeLost: flag,
    after: optional(verifyCursor),
  }).returns<VerifyPage>(),

  'bucket-find': takes(bucket).returns<BucketPath>(),
  'bucket-list': takes({
    project: optional(name),
    deletedProjects: optional(Type.Boolean()),
    prefix: optional(text(256)),
    after: cursor,
  }).returns<CallPage<BucketSummary>>(),
  'bucket-show': takes(bucket).returns<BucketDetails>(),
  'bucket-create': takes({
    ...bucket,
    ...quota,
    access: optional(access),
    /** For a new bucket, in place of `access`. */
    blocks,
    /** Used together with `blocks`. */
    policy: optional(text(100_000)),
    /** If set, an existing bucket is converted. */
    code: optional(erasureCode),
  }).returns<BucketDetails>(),
  'bucket-delete': takes(bucket).returns<OfProject & { readonly name: string }>(),
  'bucket-conversion-cancel': takes(bucket).returns<BucketDetails>(),
  'bucket-quota': takes({ ...bucket, ...quota }).returns<BucketDetails>(),
  'bucket-set': takes({
    ...bucket,
    versioning: flag,
    encryption: flag,
    website: flag,
    keepLinks: flag,
    disks: optional(Type.Enum(['ssd', 'hdd', 'auto'])),
    expireDays: optional(integer(0, 36_500)),
    expireVersionsDays: optional(integer(0, 36_500)),
    corsOrigins: optional(Type.Array(text(256), { maxItems: 100 })),
    access: optional(access),
    tags: optional(Type.Array(Type.Tuple([text(128), Type.String()]), { maxItems: 50 })),
    lifecycleRules: optional(Type.Array(lifecycleRule, { maxItems: 1_000 })),
    objectLock: optional(
      Type.Object({
        mode: optional(Type.Enum(['GOVERNANCE', 'COMPLIANCE'])),
        days: optional(integer(1, 36_500)),
        years: optional(integer(1, 100)),
      }),
    ),
  }).returns<BucketDetails>(),
  'bucket-folder-list': takes({
    ...bucketFor,
    prefix,
    after: optional(Type.Object({ nameMarker: Type.String(), versionMarker: Type.String() })),
  }).returns<{
    readonly folders: readonly FolderUsage[];
    readonly next?: UsagePosition | undefined;
  }>(),
  'bucket-restore-plan': takes({ ...restore, after: prefix }).returns<RestorePreview>(),
  'bucket-restore-start': takes({ ...restore, expected: optional(count) }).returns<RestoreStatus>(),
  'bucket-restore-show': takes(bucketFor).returns<RestoreStatus | null>(),
  'bucket-restore-cancel': takes(bucketFor).returns<RestoreStatus | null>(),
  'bucket-task-start': takes({
    ...bucketFor,
    action: taskAction,
    selection: Type.Array(selected, { maxItems: selectedMax }),
    target: optional(taskTarget),
    ageMs: optional(count),
  }).returns<TaskStatus>(),
  'bucket-task-list': takes({ project: optional(name), requester: optional(requester) }).returns<
    TaskStatus[]
  >(),
  'bucket-task-stop': takes(ofTask).returns<TaskStatus>(),
  'bucket-task-delete': takes(ofTask).returns<{ readonly id: string }>(),
  'bucket-public': takes({ ...bucketFor, access, keepLinks: flag }).returns<BucketDetails>(),
  'bucket-public-show': takes({
    ...bucketFor,
    endpoint: optional(Type.String({ maxLength: 1_024 })),
  }).returns<PublicState & Pick<BucketDetails, 'website_urls'>>(),
  'bucket-website': takes({
    ...bucketFor,
    isOn: Type.Boolean(),
    keepLinks: flag,
  }).returns<PublicState>(),
  'bucket-links-end': takes(bucketFor).returns<PublicState>(),
  'bucket-v2-links-allow': takes(bucketFor).returns<PublicState>(),
  'bucket-grant': takes({ ...bucket, user: name, readOnly: flag }).returns<BucketDetails>(),
  'bucket-revoke': takes({ ...bucket, user: name }).returns<BucketDetails>(),

  'access-list': takes({ ...bucketFor, hidesNames: flag }).returns<AccessList>(),
  'access-show': takes({
    ...bucket,
    user: text(512),
    action: text(128),
    key: optional(text(1_024)),
    address: optional(text(64)),
    swift: flag,
    http: flag,
  }).returns<AccessAnswer>(),

  'quota-list': takes({ after: cursor }).returns<CallPage<ProjectQuotas>>(),
  'quota-show': takes({ name }).returns<ProjectQuotas>(),
  /**
   * Null returns to the default. The rate limits are `object.requests_per_second` and
   * `object.bytes_per_second`, and only they can be set for a bucket.
   */
  'quota-set': takes({
    name,
    bucket: optional(text(256)),
    limits: Type.Record(Type.String(), Type.Union([limit, Type.Null()])),
  }).returns<ProjectQuotas>(),
};
