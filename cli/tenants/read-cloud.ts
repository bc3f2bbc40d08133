/** Describes a running cloud in the terms of the file. */

import { Failure, inParallel, isFailure } from '#common';
import { fingerprintOf, isSshKey } from '#common/crypto/ssh-keys';
import type { UserSummary } from '#core/control/calls/call-results';
import type { ShareSummary } from '#core/control/calls/share-call-table';
import type { Cursor } from '#core/control/calls/storage-call-table';
import {
  type ProjectPage,
  type TenantRole,
  tenantRoles,
  type VolumeSettings,
} from '#core/control/calls/tenant-call-table';
import type { BucketSettings, PublicBlock } from '#proxy';
import { isBucketName } from '#proxy/s3/request/bucket-name';
import type { Call } from './connection.ts';
import type { Bucket, Key, Project, Tenants, User, Volume } from './file/declarations.ts';
import { namingProjects, type Policy } from './file/policy.ts';
import { quotasOf } from './file/quotas.ts';
import type { Target } from './file/targets.ts';
import { countsOf } from './file/values.ts';

export interface Cloud {
  readonly projects: Map<string, Project>;
  /** Without the cloud's own administrator. */
  readonly users: Map<string, User>;
  readonly targets: Map<string, Target>;
  readonly administrator: string;
  readonly projectIds: Map<string, string>;
  readonly defaults: ProjectPage['defaults'];
  readonly volumeIds: WeakMap<Volume, string>;
  /** Volumes whose names do not tell them apart, as `PROJECT:NAME`. */
  readonly ambiguous: Set<string>;
  /** The users and keys of the file whose secrets are in force. */
  readonly matching: WeakSet<User | Key>;
  /** What the file cannot describe. */
  readonly undescribed: string[];
  /** What admits others to a bucket besides its grants, its policy and `public`. */
  readonly otherAcls: WeakMap<Bucket, readonly string[]>;
  /** The buckets whose policy, or an ACL besides `public`, admits strangers. */
  readonly custom: WeakSet<Bucket>;
  readonly disabledProjects: ReadonlySet<string>;
  /** The Block Public Access of a new bucket. */
  newBlocks: readonly PublicBlock[];
  readonly policyOf: (json: string) => Policy;
}

const callsInFlightMax = 8;
const usersPageMax = 1_000;

export const secretOf = ({ secretEnv, secretFile }: Key) => (secretEnv ?? secretFile)?.reveal();
export const passwordOf = (user: User) => (user.passwordEnv ?? user.passwordFile)?.reveal();

/** The secrets of `wanted` are compared by the cloud, which reveals no secret. */
export async function readCloud(call: Call, wanted: Tenants = {}): Promise<Cloud> {
  const cloud = await readProjects(call);
  const summaries = await listUsers(call, [...cloud.projects.keys()]);
  const names = new Map(summaries.map((one) => [one.id, referenceOf(one)]));
  const byProject = Map.groupBy(summaries, (one) => one.iam && one.projects[0]?.name);
  const iamUsers = new Map(
    [...cloud.projects.keys()].map((name) => [name, new Map<string, User>()]),
  );
  await inParallel(summaries, callsInFlightMax, async (summary) => {
    const { name, iam } = summary;
    const project = iam && summary.projects[0]?.name;
    const [users, ofFile] =
      project === undefined
        ? [name === cloud.administrator ? undefined : cloud.users, wanted.users]
        : [iamUsers.get(project), wanted.projects?.get(project)?.iamUsers];
    users?.set(name, await readUser(call, cloud, { summary, project, wanted: ofFile?.get(name) }));
  });
  const shares = await call('share-list', {}).catch(noneBefore08);
  await inParallel([...cloud.projects], callsInFlightMax, async ([name, project]) => {
    const ofFile = [...(wanted.projects?.get(name)?.volumes?.keys() ?? [])];
    project.iamUsers = iamUsers.get(name);
    project.buckets = await readBuckets(call, cloud, {
      project: name,
      names,
      iam: byProject.get(name) ?? [],
    });
    const volumes = await call('tenant-volume-list', { project: name, names: ofFile });
    const isShare = (id: string) => shares.some((one) => one.id === id);
    project.volumes = volumesOf(
      cloud,
      name,
      volumes.filter(({ id }) => !isShare(id)),
    );
    project.shares = sharesOf(
      shares.filter((one) => one.project_id === cloud.projectIds.get(name)),
    );
  });
  await readTargets(call, cloud);
  return cloud;
}

/** Release 0.7 has neither targets nor shares. */
function noneBefore08(error: unknown): never[] {
  if (isFailure(error, 'missing') || isFailure(error, 'invalid')) return [];
  throw error;
}

async function readTargets(call: Call, { targets, undescribed }: Cloud): Promise<void> {
  const all = await call('target-list', {}).catch(noneBefore08);
  for (const { name, url, projects, audit, format, timeout_ms: timeout, follows_setting } of all) {
    if (follows_setting) undescribed.push(`target ${name}: s3.notificationTargets defines it`);
    else if (url.includes('***')) undescribed.push(`target ${name}: its URL may hold a secret`);
    const shown = follows_setting || url.includes('***') ? {} : { url };
    targets.set(name, { ...shown, projects, audit, format, timeout });
  }
}

const referenceOf = ({ name, iam, projects }: UserSummary): string =>
  iam === undefined ? name : `${projects[0]?.name}:${name}`;

async function readProjects(call: Call): Promise<Cloud> {
  let page = await call('tenant-project-list', {});
  const entries = [...page.entries];
  while (page.next) {
    page = await call('tenant-project-list', { after: page.next });
    entries.push(...page.entries);
  }
  const { defaults, administrator } = page;
  const disabled = entries.flatMap((one) => (one.is_disabled ? one.name : []));
  const projectIds = new Map(entries.map(({ name, id }) => [name, id]));
  return {
    projects: new Map(
      entries.map(({ name, limits }) => [name, { quotas: quotasOf(limits, defaults) }]),
    ),
    ...{
      users: new Map(),
      targets: new Map(),
      administrator,
      projectIds,
      defaults,
      otherAcls: new WeakMap(),
    },
    ...{ custom: new WeakSet(), disabledProjects: new Set(disabled), newBlocks: [] },
    undescribed: disabled.map(
      (name) => `project ${name}: it is disabled, so its public access is left out`,
    ),
    ...{ volumeIds: new WeakMap(), ambiguous: new Set(), matching: new WeakSet() },
    policyOf: namingProjects(projectIds),
  };
}

async function listUsers(call: Call, projects: readonly string[]): Promise<UserSummary[]> {
  const all: UserSummary[] = [];
  let after: Cursor | undefined;
  do {
    const page: UserSummary[] = await call('user-list', { after, limit: usersPageMax });
    all.push(...page);
    const last = page[usersPageMax - 1];
    after = last && { id: last.id, name: last.name };
  } while (after);
  await inParallel(projects, callsInFlightMax, async (project) => {
    all.push(...(await call('tenant-iam-list', { project })));
  });
  return all;
}

async function readUser(
  call: Call,
  cloud: Cloud,
  {
    summary,
    project: iam,
    wanted = {},
  }: { summary: UserSummary; project: string | undefined; wanted: User | undefined },
): Promise<User> {
  const note = (what: string) => cloud.undescribed.push(`user ${referenceOf(summary)}: ${what}`);
  const secrets = [...(wanted.keys ?? [])].flatMap(([accessKey, key]) => {
    const secret = secretOf(key);
    return secret === undefined ? [] : { accessKey, secret };
  });
  const request = { name: summary.name, iam, password: passwordOf(wanted), secrets };
  const { roles: held, keys, policies, matches } = await call('tenant-user-show', request);
  const ofKeys = matches.keys.flatMap((one) => wanted.keys?.get(one) ?? []);
  for (const one of matches.password ? [wanted, ...ofKeys] : ofKeys) cloud.matching.add(one);
  for (const one of summary.iam?.policies ?? []) if (!Object.hasOwn(policies, one)) note(one);
  const ofRoles = new Map<string, TenantRole>();
  // Each of the roles includes the roles after it.
  for (const role of tenantRoles.toReversed())
    for (const { name } of held.filter((one) => one.role === role))
      if (cloud.projects.has(name)) ofRoles.set(name, role);
  for (const { name, role } of held)
    if (ofRoles.get(name) !== role) note(`role ${role} in project ${name}`);
  const described = new Map<string, Key>();
  for (const { access_key, name, expires_at, project, is_suspended } of keys)
    if (isSshKey(access_key)) note(`SSH key ${fingerprintOf(access_key)}`);
    else if (!cloud.projects.has(project)) note(`key ${access_key}`);
    else
      described.set(access_key, {
        ...{ name: name || undefined, project, suspended: is_suspended || undefined },
        expires: expires_at === null ? null : Date.parse(expires_at),
      });
  return {
    ...{ enabled: summary.enabled, roles: ofRoles, keys: described },
    policies: new Map(Object.entries(policies).map(([name, json]) => [name, cloud.policyOf(json)])),
  };
}

interface BucketOwner {
  readonly project: string;
  /** The names of all users, by ID. */
  readonly names: ReadonlyMap<string, string>;
  /** The project's own IAM users, whose grants are their policies. */
  readonly iam: readonly UserSummary[];
}

async function readBuckets(call: Call, cloud: Cloud, { project, names, iam }: BucketOwner) {
  const ofIam = Map.groupBy(
    iam.flatMap(({ id, iam }) => iam?.buckets.map((one) => ({ ...one, user_id: id })) ?? []),
    ({ name }) => name,
  );
  const buckets = new Map<string, Bucket>();
  let marker: string | undefined;
  do {
    const page = await call('tenant-bucket-list', { project, marker });
    if (page.new_blocks === undefined) {
      const message =
        "The cloud runs release 0.7, which does not report Block Public Access. Upgrade it, or use that release's program";
      throw new Failure('conflict', 'old-controller', message);
    }
    cloud.newBlocks = page.new_blocks;
    for (const one of page.buckets) {
      const acls = [...one.acls];
      const grants = new Map<string, 'read' | 'write'>();
      for (const { user_id, read_only } of [...one.grants, ...(ofIam.get(one.name) ?? [])]) {
        // A Swift client may have written the user's name.
        const user = names.get(user_id) ?? (cloud.users.has(user_id) ? user_id : undefined);
        if (user === undefined) acls.push(`the grant to ${user_id}`);
        else if (grants.get(user) !== 'write') grants.set(user, read_only ? 'read' : 'write');
      }
      const others = isBucketName(one.name) ? one.others : ['a Swift container without an S3 name'];
      for (const what of [...others, ...acls])
        cloud.undescribed.push(`bucket ${one.name}: ${what}`);
      const policy = one.policy === null ? null : cloud.policyOf(one.policy);
      const bucket = { ...settingsOf(one), grants, policy };
      cloud.otherAcls.set(bucket, acls);
      if (one.public === 'custom') cloud.custom.add(bucket);
      if (isBucketName(one.name)) buckets.set(one.name, bucket);
    }
    marker = page.next;
  } while (marker);
  return buckets;
}

function settingsOf(one: BucketSettings): Bucket {
  return {
    quota: one.quota.bytes ?? -1,
    objects: one.quota.objects ?? -1,
    requests: one.rates?.requests ?? -1,
    bandwidth: one.rates?.bytes ?? -1,
    erasure: one.erasure_code ?? undefined,
    disks: one.disks ?? 'auto',
    versioning:
      one.versioning === 'enabled' ? 'on' : one.versioning === 'off' ? 'off' : 'suspended',
    objectLock: one.object_lock,
    expireDays: one.expire_days,
    expireVersionsDays: one.expire_versions_days,
    encryption: one.is_encrypted,
    website: one.is_website,
    public:
      (['off', 'read', 'list'] as const).find((level) => level === one.public) ?? 'per-object',
    publicAccessBlock: one.blocks,
    cors: one.cors_origins,
    lifecycle: new Map(one.lifecycle_rules.map(({ id, ...rule }) => [id, rule])),
    tags: new Map(one.tags),
  };
}

const sharesOf = (all: readonly ShareSummary[]) =>
  new Map(
    all.map(({ name, size, smb, nfs, snapshots, encrypted }) => [
      name,
      {
        ...{ size: size * 2 ** 30, smb: smb !== null, nfs: nfs?.networks ?? [] },
        ...{ snapshots: countsOf(snapshots ?? 'none'), encrypt: encrypted },
      },
    ]),
  );

function volumesOf(cloud: Cloud, project: string, all: readonly VolumeSettings[]) {
  const volumes = new Map<string, Volume>();
  for (const [name, [one, other]] of Map.groupBy(all, (each) => each.name)) {
    const note = (what: string) => cloud.undescribed.push(`volume ${project}:${name}: ${what}`);
    if (one === undefined || other !== undefined || name === one.id) {
      cloud.ambiguous.add(`${project}:${name}`);
      note('it has no name of its own');
      continue;
    }
    const hasOwnKey = /^[\da-f-]{36}$/.test(one.key ?? '');
    if (hasOwnKey) note("the project's encryption key");
    if (one.has_limits) note('limits of I/O');
    const volume = {
      ...{ size: one.size, snapshots: countsOf(one.snapshots), retention: one.retention_s },
      encrypt: hasOwnKey ? undefined : (one.key ?? undefined),
    };
    cloud.volumeIds.set(volume, one.id);
    volumes.set(name, volume);
  }
  return volumes;
}
