/**
 * What an operator reads and changes in buckets and accounts. Access is stored in Swift ACLs, which
 * both APIs obey, so a tenant's bucket policy is never rewritten. Arguments and results are plain
 * data, because the caller is in another process.
 */

import { type Clock, Failure, isFailure } from '#common';
import {
  type Account,
  builtInPolicyOf,
  type Container,
  type ContainerChange,
  type Fields,
  type LinkEnding,
  linksEndedMs,
  newBucketFields,
  type ObjectService,
  privateObjects,
  type Rates,
  ratesIn,
  readFolderUsage,
  refusesV2Links,
  versioningOf,
  withLinksEnded,
  withRates,
  withV2LinksAllowed,
} from '#objects';
import type { Code } from '#quorum';
import {
  decodedEntry,
  entriesOf,
  isPublicEntry,
  readAclField,
  writeAclField,
} from '../access/entries.ts';
import { withChanges } from '../s3/config/bucket-document.ts';
import {
  type BucketOptions,
  optionsOf,
  versioningIn,
  withOptions,
} from '../s3/config/bucket-options.ts';
import { checkBucketName } from '../s3/request/bucket-name.ts';
import {
  type AccessChange,
  accessForWebsite,
  type PublicAccess,
  type PublicLevel,
  publicFields,
  publicLevelOf,
  withAccess,
} from './public-access.ts';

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
  /** The bytes of objects, versions and uploads: what a quota counts. */
  readonly bytes: number;
  readonly quota: ObjectQuota;
  readonly public: PublicLevel;
  readonly versioning: string;
  readonly storage_policy: string;
  readonly grants: readonly { readonly user_id: string; readonly read_only: boolean }[];
}

export interface PublicState {
  readonly level: PublicLevel;
  readonly is_website: boolean;
  readonly refuses_v2_links?: boolean;
}

const readsInFlightMax = 16;
/** An ACL must fit into the header in which Swift shows it. */
const aclLengthMax = 8_000;

export function bucketAdmin(
  service: ObjectService,
  parts: {
    readonly clock: Clock;
    readonly followsMinio?: boolean;
    /** Called before a bucket gets an erasure code, so that the ring has a table for it. */
    readonly prepareCode?: (code: Code) => Promise<void>;
  },
) {
  const { accounts, containers, shards, conversions } = service;
  const { clock } = parts;
  const metadataOf = async (account: string) => (await accounts.get(account)).metadata;
  const stateOf = async (container: Container, ofAccount: Fields): Promise<BucketState> => {
    const { objects, versions, uploads, bytes } = await containers.holdings(container);
    return {
      name: container.name,
      created: new Date(container.createdUs / 1000).toISOString(),
      objects,
      versions,
      uploads,
      bytes,
      quota: quotaIn(container.metadata),
      public: publicLevelOf(container, ofAccount, clock.nowUs() / 1000),
      versioning: versioningOf(container),
      storage_policy: container.policy,
      grants: grantsOf(container),
    };
  };
  const unlessDeleted = (account: string, name: string, ofAccount: Fields) =>
    containers
      .open(account, name)
      .then((container) => stateOf(container, ofAccount))
      .catch((error: unknown) => {
        if (isFailure(error, 'missing')) return [];
        throw error;
      });
  const open = ({ account, container }: BucketPath) => containers.open(account, container);
  const change = async (path: BucketPath, decide: (present: Container) => ContainerChange) => {
    await containers.update(await open(path), decide, { frees: true });
  };
  const changeAccess = (path: BucketPath, decide: (present: Container) => ContainerChange) =>
    change(path, (present) => ({ ...decide(present), isBinding: true }));
  /** For a change that may end the bucket's links, in the same write. */
  const changeLinks = async (
    path: BucketPath,
    decide: (present: Container, ending: LinkEnding) => ContainerChange,
  ) => {
    const ofAccount = await metadataOf(path.account);
    const atMs = Math.floor(clock.nowUs() / 1000);
    const changed = await containers.update(
      await open(path),
      (present) => ({ ...decide(present, { ofAccount, atMs }), isBinding: true }),
      { frees: true },
    );
    // A signature has its time in whole seconds, and a signature that is made after this call must
    // work.
    if (linksEndedMs(changed) === atMs) await clock.sleep(1000 - (atMs % 1000));
  };
  return {
    show: async ({ account, container: name }: BucketPath) => {
      const container = await containers.open(account, name);
      return {
        ...(await stateOf(container, await metadataOf(account))),
        ...optionsOf(container),
        refuses_v2_links: refusesV2Links(container),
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
      const ofAccount = await metadataOf(account);
      const buckets: BucketState[] = [];
      for (let at = 0; at < names.length; at += readsInFlightMax) {
        const some = names.slice(at, at + readsInFlightMax);
        buckets.push(
          ...(await Promise.all(some.map((one) => unlessDeleted(account, one, ofAccount)))).flat(),
        );
      }
      return { buckets, next: page.more ? names.at(-1) : undefined };
    },
    /** The system fields that every new bucket has. */
    newFields: async () => ({ ...privateObjects, ...newBucketFields(parts) }),
    /**
     * Creates the bucket in one write, so that the bucket never exists without its quota or its
     * access settings.
     */
    create: async (
      path: BucketPath,
      quota: Partial<ObjectQuota>,
      access: PublicAccess | Fields,
      code?: Code,
    ) => {
      checkBucketName(path.container);
      if (code !== undefined) await parts.prepareCode?.(code);
      await containers.create({
        account: path.account,
        name: path.container,
        metadata: withQuota({}, quota),
        system: {
          ...privateObjects,
          ...(access === 'off'
            ? newBucketFields(parts)
            : typeof access === 'string'
              ? publicFields(access)
              : access),
        },
        ...(code && { policy: builtInPolicyOf(code) }),
        globalName: true,
        exclusive: true,
      });
    },
    convert: async ({ account, container }: BucketPath, code: Code) => {
      await parts.prepareCode?.(code);
      return await conversions.start(await containers.open(account, container), code);
    },
    setDisks: async (path: BucketPath, disks: 'ssd' | 'hdd' | 'auto') =>
      await conversions.setDisks(await open(path), disks),
    cancelConversion: async ({ account, container }: BucketPath) =>
      await conversions.cancel(await containers.open(account, container)),
    delete: ({ account, container }: BucketPath) => containers.delete(account, container),
    setOptions: (path: BucketPath, options: BucketOptions & Partial<AccessChange>) =>
      changeLinks(path, (present, ending) => {
        const { website } = options;
        const access =
          options.access ??
          (website === undefined ? undefined : accessForWebsite(present, website));
        const next = access ? withAccess(present, { ...options, access }, ending) : present;
        const setsVersioning = versioningIn(options) !== undefined;
        return { metadata: next.metadata, system: withOptions(next, options), setsVersioning };
      }),
    saving: async (path: BucketPath) => await service.countSaving(await open(path)),
    folderUsage: async (path: BucketPath, range: Parameters<typeof readFolderUsage>[2]) =>
      await readFolderUsage(service, await open(path), range),
    setQuota: (path: BucketPath, quota: Partial<ObjectQuota>) =>
      change(path, ({ metadata }) => ({ metadata: withQuota(metadata, quota) })),
    setPublic: (path: BucketPath, wanted: AccessChange) =>
      changeLinks(path, (present, ending) => {
        const { metadata, system } = withAccess(present, wanted, ending);
        return { metadata, system };
      }),
    showPublic: async (path: BucketPath): Promise<PublicState> => {
      const [bucket, ofAccount] = await Promise.all([open(path), metadataOf(path.account)]);
      const { is_website } = optionsOf(bucket);
      return {
        level: publicLevelOf(bucket, ofAccount, clock.nowUs() / 1000),
        is_website,
        refuses_v2_links: refusesV2Links(bucket),
      };
    },
    endLinks: (path: BucketPath) => changeLinks(path, withLinksEnded),
    allowV2Links: (path: BucketPath) =>
      changeAccess(path, ({ system }) => ({ system: withV2LinksAllowed(system) })),
    setGrant: (path: BucketPath, userId: string, access: 'none' | 'read' | 'write') =>
      change(path, ({ system }) => ({
        system: withGrant(system, userId, access),
        isBinding: true,
      })),
    accountQuota: async (account: string): Promise<ObjectQuota> => {
      const { metadata, system } = await accounts.get(account);
      return quotaIn(metadata, system);
    },
    rates: async (account: string) => {
      const { project, buckets } = ratesIn((await accounts.get(account)).system);
      return { project, buckets: [...buckets].map(([name, rates]) => ({ name, ...rates })) };
    },
    /** Sets the rate limits of one bucket, or of the project. */
    setRates: async (account: string, rates: Partial<Rates> & { readonly bucket?: string }) => {
      const { bucket, ...change } = rates;
      const decide = ({ system }: Account) => ({ system: withRates(system, change, bucket) });
      await accounts.update(account, decide, { frees: true });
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

export function quotaIn(...places: readonly Fields[]): ObjectQuota {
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

/** A grant names the user by ID, in any project, so a later user of that name inherits nothing. */
function withGrant(system: Fields, userId: string, access: 'none' | 'read' | 'write'): Fields {
  const entry = `*:${userId}`;
  const aclOf = (field: string, isGranted: boolean) => {
    const others = entriesOf(system, field).filter((one) => decodedEntry(one) !== entry);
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

export function grantsOf({ system }: Container): BucketState['grants'] {
  const writers = entriesOf(system, writeAclField).map(decodedEntry);
  return [...new Set([...entriesOf(system, readAclField).map(decodedEntry), ...writers])]
    .filter((entry) => entry.startsWith('*:') && !isPublicEntry(entry))
    .map((entry) => ({ user_id: entry.slice(2), read_only: !writers.includes(entry) }));
}
