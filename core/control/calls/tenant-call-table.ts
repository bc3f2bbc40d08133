/** What `pileus apply` and `pileus export` need besides the calls of the other commands. */
import { Type } from 'typebox';
import type { BucketSettings, PublicBlock } from '#proxy';
import { flag, integer, name, optional, takes, text } from '#wire/operator/call-table';
import type { UserKey, UserSummary } from './call-results.ts';
import { access, blocks, type CallPage, cursor } from './storage-call-table.ts';

/** By quota, such as `object.bytes`. Null means no limit. */
type Limits = Readonly<Record<string, number | null>>;

export interface ProjectPage
  extends CallPage<{
    readonly id: string;
    readonly name: string;
    readonly limits: Limits;
    readonly is_disabled: boolean;
  }> {
  readonly defaults: Limits;
  /** The cloud's own administrator. */
  readonly administrator: string;
}

/** A project for which the file has no name is given by its ID. */
export interface UserSettings {
  readonly roles: UserSummary['projects'];
  readonly keys: readonly UserKey[];
  /** The inline policies of an IAM user, without the policies that represent its grants. */
  readonly policies: Readonly<Record<string, string>>;
  /** Which of the secrets in the request are in force. */
  readonly matches: { readonly password: boolean; readonly keys: readonly string[] };
}

export interface VolumeSettings {
  readonly id: string;
  readonly name: string;
  readonly size: number;
  readonly snapshots: string;
  readonly retention_s: number;
  /** Releases up to 0.7 report what a user chose. */
  readonly durability: 'local' | 'replicated' | null;
  readonly key: string | null;
  readonly has_limits: boolean;
}

export const tenantRoles = ['admin', 'manager', 'member', 'reader'] as const;
export type TenantRole = (typeof tenantRoles)[number];

const secret = text(4_096);
const policy = Type.Union([text(100_000), Type.Null()]);

export const tenantCallTable = {
  /** The projects of the default domain, without the cloud's internal project. */
  'tenant-project-list': takes({ after: cursor }).returns<ProjectPage>(),
  /** Returns the project if it exists. */
  'tenant-project-create': takes({ name }).returns<{ id: string; name: string }>(),
  'tenant-iam-list': takes({ project: name }).returns<readonly UserSummary[]>(),
  'tenant-bucket-list': takes({ project: name, marker: optional(text(256)) }).returns<{
    readonly buckets: readonly BucketSettings[];
    /** The public access blocks of a new bucket. Release 0.7 reports no blocks. */
    readonly new_blocks?: readonly PublicBlock[];
    readonly next?: string | undefined;
  }>(),
  /** `isOpened` lets a public policy take effect in a bucket that blocks public policies. */
  'tenant-policy-set': takes({
    project: name,
    container: text(256),
    policy,
    isOpened: Type.Boolean(),
  }).returns<void>(),
  /**
   * Makes the change in one write. `acl` replaces the public grants of the bucket's ACLs, and
   * blocks nothing.
   */
  'tenant-public-set': takes({
    project: name,
    container: text(256),
    acl: optional(access),
    block: blocks,
    unblock: blocks,
    website: flag,
  }).returns<void>(),
  'tenant-grant-set': takes({
    project: name,
    container: text(256),
    user: text(512),
    right: Type.Enum(['none', 'read', 'write']),
  }).returns<void>(),
  /** In these calls, `iam` is the project of an IAM user. Without `iam`, the user is Keystone's. */
  'tenant-user-show': takes({
    name,
    iam: optional(name),
    password: optional(secret),
    secrets: optional(Type.Array(Type.Object({ accessKey: name, secret }), { maxItems: 1_000 })),
  }).returns<UserSettings>(),
  /** The user gets no role, no password and no key. `project` is the user's default project. */
  'tenant-user-create': takes({
    name,
    iam: optional(name),
    project: optional(name),
  }).returns<void>(),
  /** The user keeps its custom roles. */
  'tenant-role-set': takes({ name, project: name, role: Type.Enum(tenantRoles) }).returns<void>(),
  'tenant-user-policy-set': takes({ name, iam: name, policyName: name, policy }).returns<void>(),
  /**
   * Creates or changes a key. Absent fields keep their values, and a new key's secret is then
   * random.
   */
  'tenant-key-set': takes({
    name,
    iam: optional(name),
    key: text(128),
    secret: optional(secret),
    project: optional(name),
    keyName: optional(name),
    expiresAtMs: optional(Type.Union([integer(0, 9e12), Type.Null()])),
  }).returns<void>(),
  /** A volume among `names` whose creation was interrupted is completed first. */
  'tenant-volume-list': takes({
    project: name,
    names: Type.Array(name, { maxItems: 100_000 }),
  }).returns<readonly VolumeSettings[]>(),
};
