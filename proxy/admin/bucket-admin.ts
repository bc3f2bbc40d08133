/**
 * What an operator reads and changes in buckets and accounts. Access is stored in Swift ACLs, which
 * both APIs obey, so a tenant's bucket policy is never rewritten. Arguments and results are plain
 * data, because the caller is in another process.
 */

import { Failure, isFailure } from '#common';
import {
  aclField,
  builtInPolicyOf,
  type Container,
  type ContainerChange,
  encodeAcl,
  type Fields,
  isPublicGrant,
  type ObjectService,
  publicAccessField,
  readFolderUsage,
  versioningOf,
} from '#objects';
import type { Code } from '#quorum';
import { entriesOf, isPublicEntry, readAclField, writeAclField } from '../access/entries.ts';
import { isPublicAcl } from '../s3/access/acl.ts';
import { areAclsEnabled, rightsOf } from '../s3/access/bucket-rights.ts';
import { withChanges } from '../s3/config/bucket-document.ts';
import { type BucketOptions, optionsOf, withOptions } from '../s3/config/bucket-options.ts';
import { publicAccessFlags } from '../s3/config/simple-documents.ts';
import { checkBucketName } from '../s3/request/bucket-name.ts';

/** Whether anyone may read objects, and also list them. */
export type PublicAccess = 'off' | 'read' | 'list';

/** Null for no limit. */
export interface ObjectQuota {
  readonly bytes: number | null;
  readonly objects: number | null;
}

export interface BucketPath {
  readonly account: string;
  readonly container: string;
}

export interface BucketState {
  readonly name: string;
  readonly created: string;
  readonly objects: number;
  /** Noncurrent versions and delete markers. */
  readonly versions: number;
  readonly uploads: number;
  /** Of objects, versions and uploads: what a quota counts. */
  readonly bytes: number;
  readonly quota: ObjectQuota;
  /** `custom`: a bucket policy or an ACL admits anyone in another way. */
  readonly public: PublicAccess | 'custom';
  readonly versioning: string;
  readonly storage_policy: string;
  readonly grants: readonly { readonly user_id: string; readonly read_only: boolean }[];
}

const readsInFlightMax = 16;
/** An ACL must fit into the header in which Swift shows it. */
const aclLengthMax = 8_000;

export function bucketAdmin(service: ObjectService) {
  const { accounts, containers, shards, conversions } = service;
  const stateOf = async (container: Container): Promise<BucketState> => {
    const { objects, versions, uploads, bytes } = await containers.holdings(container);
    return {
      name: container.name,
      created: new Date(container.createdUs / 1000).toISOString(),
      objects,
      versions,
      uploads,
      bytes,
      quota: quotaIn(container.metadata),
      public: publicAccessOf(container),
      versioning: versioningOf(container),
      storage_policy: container.policy,
      grants: grantsOf(container),
    };
  };
  const unlessDeleted = (account: string, name: string) =>
    containers
      .open(account, name)
      .then(stateOf)
      .catch((error: unknown) => {
        if (isFailure(error, 'missing')) return [];
        throw error;
      });
  const open = ({ account, container }: BucketPath) => containers.open(account, container);
  const change = async (path: BucketPath, decide: (present: Container) => ContainerChange) => {
    await containers.update(await open(path), decide, { frees: true });
  };
  return {
    show: async ({ account, container: name }: BucketPath) => {
      const container = await containers.open(account, name);
      return {
        ...(await stateOf(container)),
        ...optionsOf(container),
        sharding: await shards.show(container),
        ...(await conversions.show(container)),
      };
    },
    /** `next` is the marker of the next page, if there is one. */
    list: async (account: string, range: { prefix: string; marker: string; limit: number }) => {
      const { prefix, marker, limit } = range;
      const request = { limit, ...(prefix && { prefix }), ...(marker && { marker }) };
      const page = await accounts.listContainers(account, request);
      const names = page.entries.flatMap(({ name }) => name ?? []);
      const buckets: BucketState[] = [];
      for (let at = 0; at < names.length; at += readsInFlightMax) {
        const some = names.slice(at, at + readsInFlightMax);
        buckets.push(...(await Promise.all(some.map((one) => unlessDeleted(account, one)))).flat());
      }
      return { buckets, next: page.more ? names.at(-1) : undefined };
    },
    /** In one write, so that the bucket never exists without its quota. */
    create: async (
      path: BucketPath,
      quota: Partial<ObjectQuota>,
      access: PublicAccess,
      code?: Code,
    ) => {
      checkBucketName(path.container);
      await containers.create({
        account: path.account,
        name: path.container,
        metadata: withQuota({}, quota),
        system: access === 'off' ? {} : { [readAclField]: publicEntries[access].join() },
        ...(code && { policy: builtInPolicyOf(code) }),
        globalName: true,
        exclusive: true,
      });
    },
    convert: async ({ account, container }: BucketPath, code: Code) =>
      await conversions.start(await containers.open(account, container), code),
    cancelConversion: async ({ account, container }: BucketPath) =>
      await conversions.cancel(await containers.open(account, container)),
    delete: ({ account, container }: BucketPath) => containers.delete(account, container),
    setOptions: (path: BucketPath, options: BucketOptions) =>
      change(path, (present) => ({
        system: withOptions(forVisitors(present, options.website), options),
        isBinding: true,
        setsVersioning: options.versioning !== undefined,
      })),
    folderUsage: async (path: BucketPath, range: Parameters<typeof readFolderUsage>[2]) =>
      await readFolderUsage(containers, await open(path), range),
    setQuota: (path: BucketPath, quota: Partial<ObjectQuota>) =>
      change(path, ({ metadata }) => ({ metadata: withQuota(metadata, quota) })),
    setPublic: (path: BucketPath, access: PublicAccess) =>
      change(path, (present) => ({ system: withPublicAccess(present, access), isBinding: true })),
    setGrant: (path: BucketPath, userId: string, access: 'none' | 'read' | 'write') =>
      change(path, ({ system }) => ({
        system: withGrant(system, userId, access),
        isBinding: true,
      })),
    accountQuota: async (account: string): Promise<ObjectQuota> => {
      const { metadata, system } = await accounts.get(account);
      return quotaIn(metadata, system);
    },
    /** The system fields replace the legacy metadata, since the lower of the two would apply. */
    setAccountQuota: async (account: string, quota: Partial<ObjectQuota>) => {
      const cleared = {
        ...(quota.bytes !== undefined && { bytes: null }),
        ...(quota.objects !== undefined && { objects: null }),
      };
      await accounts.update(
        account,
        ({ metadata, system }) => ({
          metadata: withQuota(metadata, cleared),
          system: withQuota(system, quota),
        }),
        { frees: true },
      );
    },
  };
}

function quotaIn(...places: readonly Fields[]): ObjectQuota {
  const lowest = (field: string) => {
    const limits = places.flatMap(({ [field]: text = '' }) => (/^\d+$/.test(text) ? +text : []));
    return limits.length === 0 ? null : Math.min(...limits);
  };
  return { bytes: lowest('quota-bytes'), objects: lowest('quota-count') };
}

const withQuota = (fields: Fields, { bytes, objects }: Partial<ObjectQuota>): Fields =>
  withChanges(fields, {
    ...(bytes !== undefined && { 'quota-bytes': bytes?.toString() }),
    ...(objects !== undefined && { 'quota-count': objects?.toString() }),
  });

const publicEntries = { off: [], read: ['.r:*'], list: ['.r:*', '.rlistings'] } as const;

function publicAccessOf(container: Container): BucketState['public'] {
  const rights = rightsOf(container);
  const { ignorePublicAcls, restrictPublicBuckets } = rights.publicAccess;
  if (rights.isPolicyPublic && !restrictPublicBuckets) return 'custom';
  if (ignorePublicAcls) return 'off';
  const readers = entriesOf(container.system, readAclField);
  const others = [
    ...readers.filter((entry) => entry !== '.r:*'),
    ...entriesOf(container.system, writeAclField),
  ];
  if (others.some(isPublicEntry) || (areAclsEnabled(rights) && isPublicAcl(rights.acl)))
    return 'custom';
  if (!readers.includes('.r:*')) return 'off';
  return readers.includes('.rlistings') ? 'list' : 'read';
}

/**
 * Only Block Public Access also closes what a policy or an object's ACL opens. Opening lifts it
 * for ACLs alone, and the bucket's ACLs lose their public grants, so no write access returns.
 */
function withPublicAccess(container: Container, access: PublicAccess): Fields {
  const { system } = container;
  const { acl } = rightsOf(container);
  const kept = (field: string) =>
    entriesOf(system, field).filter((entry) => !isPublicEntry(entry) && entry !== '.rlistings');
  const block =
    access === 'off'
      ? publicAccessFlags
      : entriesOf(system, publicAccessField).filter((flag) => !flag.endsWith('Acls'));
  const grants = acl.grants.filter((grant) => !isPublicGrant(grant));
  return withChanges(system, {
    [readAclField]: [...publicEntries[access], ...kept(readAclField)].join() || undefined,
    [writeAclField]: kept(writeAclField).join() || undefined,
    [publicAccessField]: block.join() || undefined,
    ...(isPublicAcl(acl) && { [aclField]: encodeAcl({ ...acl, grants }) }),
  });
}

/** A website's visitors are anonymous, so it is opened and closed with the bucket. */
function forVisitors(container: Container, isWebsite: boolean | undefined): Container {
  const access = publicAccessOf(container);
  if (isWebsite === true && access === 'off')
    return { ...container, system: withPublicAccess(container, 'read') };
  if (isWebsite !== false || access === 'off' || !optionsOf(container).is_website) return container;
  return { ...container, system: withPublicAccess(container, 'off') };
}

/** A grant names the user by ID, in any project, so a later user of that name inherits nothing. */
function withGrant(system: Fields, userId: string, access: 'none' | 'read' | 'write'): Fields {
  const entry = `*:${userId}`;
  const aclOf = (field: string, isGranted: boolean) => {
    const others = entriesOf(system, field).filter((one) => one !== entry);
    const acl = (isGranted ? [...others, entry] : others).join();
    if (!isGranted || acl.length <= aclLengthMax) return acl || undefined;
    const message = `The bucket's ACL has no room for another user. Give the user a role in the bucket's project instead`;
    throw new Failure('conflict', 'acl-full', message);
  };
  return withChanges(system, {
    [readAclField]: aclOf(readAclField, access !== 'none'),
    [writeAclField]: aclOf(writeAclField, access === 'write'),
  });
}

function grantsOf({ system }: Container): BucketState['grants'] {
  const writers = entriesOf(system, writeAclField);
  return [...new Set([...entriesOf(system, readAclField), ...writers])]
    .filter((entry) => entry.startsWith('*:') && !isPublicEntry(entry))
    .map((entry) => ({ user_id: entry.slice(2), read_only: !writers.includes(entry) }));
}
