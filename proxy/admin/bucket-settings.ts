/** All settings of a project's buckets at once, and their policies, for `pileus apply`. */
import { inParallel, isFailure } from '#common';
import {
  type Container,
  type Fields,
  isPublicGrant,
  newBucketFields,
  type ObjectService,
  publicAccessField,
  publicAccessFlags,
  type Rates,
  ratesIn,
  versioningOf,
} from '#objects';
import { entriesOf, isPublicEntry, readAclField, writeAclField } from '../access/entries.ts';
import { shownFields, shownText, storedIn } from '../access/names/bind-names.ts';
import { areAclsEnabled, policyField, rightsOf } from '../s3/access/bucket-rights.ts';
import { withChanges } from '../s3/config/bucket-document.ts';
import { ownOptionsOf, withOptions } from '../s3/config/bucket-options.ts';
import { Accounts, type AccountsOptions } from '../s3/iam/accounts.ts';
import { checkBucketPolicy, noPolicy } from '../s3/operations/settings/policy.ts';
import { type BucketPath, type BucketState, grantsOf, quotaIn } from './bucket-admin.ts';
import {
  aclAccessOf,
  type PublicAccess,
  publicLevelOf,
  withPublicEntries,
} from './public-access.ts';

export type PublicBlock = (typeof publicAccessFlags)[number];

/** An absent field leaves its setting unchanged. */
interface PublicChange {
  /** Replaces the public grants of the bucket's ACLs. */
  readonly acl?: PublicAccess | undefined;
  readonly block?: readonly PublicBlock[] | undefined;
  readonly unblock?: readonly PublicBlock[] | undefined;
  readonly website?: boolean | undefined;
}

export interface BucketSettings
  extends Pick<BucketState, 'name' | 'quota' | 'public' | 'versioning' | 'grants'>,
    ReturnType<typeof ownOptionsOf> {
  readonly erasure_code: string | null;
  readonly disks: 'ssd' | 'hdd' | null;
  readonly rates: Rates | null;
  readonly policy: string | null;
  readonly blocks: readonly PublicBlock[];
  /** The entries of the bucket's ACLs that neither `grants` nor `public` shows. */
  readonly acls: readonly string[];
}

const pageMax = 200;
const readsInFlightMax = 16;

const blocksIn = (system: Fields): PublicBlock[] =>
  publicAccessFlags.filter((one) => entriesOf(system, publicAccessField).includes(one));

function withBlocks(system: Fields, { block = [], unblock = [] }: PublicChange): Fields {
  const blocks = publicAccessFlags.filter(
    (one) => [...blocksIn(system), ...block].includes(one) && !unblock.includes(one),
  );
  return withChanges(system, { [publicAccessField]: blocks.join() || undefined });
}

/** Decided by the stored settings alone: no link and no key of the account changes the result. */
function accessOf(bucket: Container): BucketState['public'] {
  if (blocksIn(bucket.system).length === publicAccessFlags.length) return 'off';
  return aclAccessOf(bucket) ?? (publicLevelOf(bucket, {}) === 'custom' ? 'custom' : 'per-object');
}

function otherAclsOf(bucket: Container): string[] {
  const rights = rightsOf(bucket);
  const { acl, publicAccess } = rights;
  const counts = (isPublic: boolean) => !isPublic || !publicAccess.ignorePublicAcls;
  const ofSwift = (field: string, shown: readonly string[]) =>
    entriesOf(bucket.system, field)
      .filter((one) => counts(isPublicEntry(one)) && !shown.includes(one))
      .filter((one) => !one.startsWith('*:') || isPublicEntry(one))
      .map((one) => `the entry ${one} of the ${field === readAclField ? 'read' : 'write'} ACL`);
  const ofS3 = (areAclsEnabled(rights) ? acl.grants : [])
    .filter((one) => one.grantee.id !== acl.owner && counts(isPublicGrant(one)))
    .map(
      ({ grantee, permission }) => `${permission} for ${grantee.id ?? grantee.group} in the S3 ACL`,
    );
  return [...ofSwift(readAclField, ['.r:*', '.rlistings']), ...ofSwift(writeAclField, []), ...ofS3];
}

export function bucketSettings(
  service: ObjectService,
  options: AccountsOptions & { readonly followsMinio?: boolean },
) {
  const { containers, conversions } = service;
  const withAccounts = <T>(work: (accounts: Accounts) => Promise<T>): Promise<T> => {
    const accounts = new Accounts(options);
    return work(accounts).finally(accounts.close);
  };
  const policyOf = async (bucket: Container) =>
    bucket.system[policyField] === undefined
      ? null
      : await withAccounts((one) => shownText(one.nameSources, storedIn(bucket, policyField)));
  /** A policy may name a user who has no role yet, so that its Deny can precede the role. */
  const checkPolicy = (bucket: Pick<Container, 'name' | 'account' | 'system'>, text: string) =>
    withAccounts(({ directory, nameSources }) => {
      const hasUser = async (_project: string, name: string) =>
        Boolean((await nameSources.authenticator.names?.find('user', name))?.length);
      return checkBucketPolicy({ directory: { ...directory, hasUser }, nameSources }, bucket, text);
    });
  return {
    list: async (account: string, marker: string | undefined) => {
      const request = { limit: pageMax, ...(marker && { marker }) };
      const page = await service.accounts.listContainers(account, request);
      const names = page.entries.flatMap(({ name }) => name ?? []);
      const { system } = await service.accounts.get(account);
      const rates = ratesIn(system).buckets;
      const buckets: BucketSettings[] = [];
      await inParallel(names, readsInFlightMax, async (name) => {
        const bucket = await containers.open(account, name).catch((error: unknown) => {
          if (!isFailure(error, 'missing')) throw error;
        });
        if (bucket === undefined) return;
        const { erasure_code, disks } = await conversions.show(bucket);
        const shown = {
          ...bucket,
          system: await withAccounts((one) =>
            shownFields(one.nameSources, bucket, [readAclField, writeAclField]),
          ),
        };
        const own = ownOptionsOf(bucket);
        buckets.push({
          ...{ name, quota: quotaIn(bucket.metadata), grants: grantsOf(shown) },
          ...{
            public: accessOf(bucket),
            blocks: blocksIn(bucket.system),
            acls: otherAclsOf(shown),
          },
          versioning: versioningOf(bucket),
          ...{
            ...own,
            others: [
              ...own.others,
              ...(areAclsEnabled(rightsOf(bucket)) ? [] : ['BucketOwnerEnforced']),
            ],
          },
          ...{ erasure_code, disks },
          rates: rates.get(name) ?? null,
          policy: await policyOf(bucket),
        });
      });
      const new_blocks = blocksIn(newBucketFields(options));
      return { buckets, new_blocks, next: page.more ? names.at(-1) : undefined };
    },
    /** The system fields of a new bucket, which must not exist without its policy. */
    newFields: async (
      { account, container: name }: BucketPath,
      policy: string | undefined,
      block: readonly PublicBlock[],
    ) => {
      const checked = policy && (await checkPolicy({ account, name, system: {} }, policy));
      return withBlocks(withChanges({}, checked ? checked.fields : {}), { block });
    },
    setPublic: async ({ account, container }: BucketPath, change: PublicChange) => {
      const { acl, website } = change;
      const decide = (present: Container) => {
        const system = withBlocks(acl ? withPublicEntries(present, acl) : present.system, change);
        return { system: withOptions({ ...present, system }, { website }), isBinding: true };
      };
      await containers.update(await containers.open(account, container), decide, { frees: true });
    },
    setPolicy: async ({ account, container }: BucketPath, text: string | null, opens: boolean) => {
      const bucket = await containers.open(account, container);
      const { fields, isPublic } =
        text === null ? { fields: noPolicy, isPublic: false } : await checkPolicy(bucket, text);
      await containers.update(bucket, ({ system }) => {
        const unblock =
          isPublic && opens ? publicAccessFlags.filter((one) => !one.endsWith('Acls')) : [];
        return { system: withBlocks(withChanges(system, fields), { unblock }), isBinding: true };
      });
    },
  };
}
