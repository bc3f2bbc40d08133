/** All settings of a project's buckets at once, and their policies, for `pileus apply`. */
import { inParallel, isFailure } from '#common';
import {
  type Container,
  type Fields,
  isPublicGrant,
  type ObjectService,
  publicAccessField,
  type Rates,
  ratesIn,
  versioningOf,
} from '#objects';
import { entriesOf, isPublicEntry, readAclField, writeAclField } from '../access/entries.ts';
import { shownFields, shownText, storedIn } from '../access/names/bind-names.ts';
import {
  areAclsEnabled,
  policyField,
  rightsOf,
  withStatements,
} from '../s3/access/bucket-rights.ts';
import { withChanges } from '../s3/config/bucket-document.ts';
import { ownOptionsOf } from '../s3/config/bucket-options.ts';
import { Accounts, type AccountsOptions } from '../s3/iam/accounts.ts';
import { checkBucketPolicy, noPolicy } from '../s3/operations/settings/policy.ts';
import { type BucketPath, type BucketState, grantsOf, quotaIn } from './bucket-admin.ts';
import { aclAccessOf, publicLevelOf } from './public-access.ts';

export interface BucketSettings
  extends Pick<BucketState, 'name' | 'quota' | 'public' | 'versioning' | 'grants'>,
    ReturnType<typeof ownOptionsOf> {
  readonly erasure_code: string | null;
  readonly disks: 'ssd' | 'hdd' | null;
  readonly rates: Rates | null;
  readonly policy: string | null;
  /** The entries of its ACLs that neither `grants` nor `public` shows. */
  readonly acls: readonly string[];
}

const pageMax = 200;
const readsInFlightMax = 16;

/** `public: off` does not block a policy that admits by address, so it is met beside one. */
const blockable = (bucket: Container): Container =>
  rightsOf(bucket).isPolicyPublic ? bucket : withStatements(bucket, () => false);

/** `off` promises Block Public Access too, so a bucket that is merely closed does not meet it. */
function accessOf(bucket: Container, ofAccount: Fields): BucketState['public'] {
  const level = aclAccessOf(bucket) ?? publicLevelOf(blockable(bucket), ofAccount);
  return level === 'off' && !isBlocked(bucket) ? 'per-object' : level;
}

const isBlocked = (bucket: Container): boolean =>
  Object.values(rightsOf(bucket).publicAccess).every(Boolean);

/** Without the warning, an export would open the bucket on another cloud. */
function blocksOf(bucket: Container, access: BucketState['public']): string[] {
  const { isPolicyPublic, publicAccess } = rightsOf(bucket);
  const matters = isBlocked(bucket) || (isPolicyPublic && publicAccess.restrictPublicBuckets);
  return matters && access !== 'off' ? ['Block Public Access'] : [];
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

export function bucketSettings(service: ObjectService, options: AccountsOptions) {
  const { containers, conversions } = service;
  const withAccounts = <T>(work: (accounts: Accounts) => Promise<T>): Promise<T> => {
    const accounts = new Accounts(options);
    return work(accounts).finally(accounts.close);
  };
  const policyOf = async (bucket: Container) =>
    bucket.system[policyField] === undefined
      ? null
      : await withAccounts((one) => shownText(one.nameSources, storedIn(bucket, policyField)));
  return {
    list: async (account: string, marker: string | undefined) => {
      const request = { limit: pageMax, ...(marker && { marker }) };
      const page = await service.accounts.listContainers(account, request);
      const names = page.entries.flatMap(({ name }) => name ?? []);
      const { metadata, system } = await service.accounts.get(account);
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
        const access = accessOf(bucket, metadata);
        const own = ownOptionsOf(bucket);
        buckets.push({
          ...{ name, quota: quotaIn(bucket.metadata), grants: grantsOf(shown) },
          ...{ public: access, acls: otherAclsOf(shown) },
          versioning: versioningOf(bucket),
          ...{ ...own, others: [...own.others, ...blocksOf(bucket, access)] },
          ...{ erasure_code, disks },
          rates: rates.get(name) ?? null,
          policy: await policyOf(bucket),
        });
      });
      return { buckets, next: page.more ? names.at(-1) : undefined };
    },
    setPolicy: async ({ account, container }: BucketPath, text: string | null, opens: boolean) => {
      const bucket = await containers.open(account, container);
      const { fields, isPublic } =
        text === null
          ? { fields: noPolicy, isPublic: false }
          : await withAccounts((accounts) => checkBucketPolicy(accounts, bucket, text));
      await containers.update(bucket, ({ system }) => {
        const ofAcls = entriesOf(system, publicAccessField).filter((one) => one.endsWith('Acls'));
        const block = isPublic && opens && { [publicAccessField]: ofAcls.join() || undefined };
        return { system: withChanges(system, { ...fields, ...block }), isBinding: true };
      });
    },
  };
}
