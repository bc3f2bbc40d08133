/** What strangers can read of a bucket, and the changes that open it and make it private. */
import {
  accountKeysFor,
  aclField,
  type Container,
  encodeAcl,
  type Fields,
  isPublicGrant,
  type LinkEnding,
  privateObjectsField,
  publicAccessField,
  regionsOf,
  shareLinksOf,
  signingKeyNames,
  withLinksEnded,
  withStrangersBlocked,
} from '#objects';
import { entriesOf, isPublicEntry, readAclField, writeAclField } from '../access/entries.ts';
import { isPublicAcl } from '../s3/access/acl.ts';
import { areAclsEnabled, rightsOf } from '../s3/access/bucket-rights.ts';
import { admitsByAddress } from '../s3/access/public-policy.ts';
import { withChanges } from '../s3/config/bucket-document.ts';
import { optionsOf } from '../s3/config/bucket-options.ts';

/** Whether anyone may read objects, and also list them. */
export type PublicAccess = 'off' | 'read' | 'list';

/**
 * - `links`: the bucket is closed, but it has share links, or a key signs temporary URLs for it.
 * - `per-object`: the bucket is closed, but an object may have an ACL that admits anyone.
 * - `custom`: a bucket policy or an ACL admits anyone in another way than `read` and `list`.
 */
export type PublicLevel = PublicAccess | 'links' | 'per-object' | 'custom';

export interface AccessChange {
  readonly access: PublicAccess;
  readonly keepLinks?: boolean | undefined;
}

const publicEntries = { off: [], read: ['.r:*'], list: ['.r:*', '.rlistings'] } as const;

export function publicLevelOf(bucket: Container, ofAccount: Fields, nowMs = 0): PublicLevel {
  const level = findBucketLevel(bucket);
  if (level !== undefined) return level;
  const rights = rightsOf(bucket);
  // Another region may have accepted a public ACL, and not yet have told this region.
  const mayHavePublic = !bucket.system[privateObjectsField] || regionsOf(bucket) !== undefined;
  if (mayHavePublic && areAclsEnabled(rights) && !rights.publicAccess.ignorePublicAcls)
    return 'per-object';
  if ((shareLinksOf(bucket)?.untilMs ?? 0) > nowMs) return 'links';
  const ofOthers = accountKeysFor(bucket, ofAccount);
  return signingKeyNames.some((name) => bucket.metadata[name] || ofOthers[name]) ? 'links' : 'off';
}

/** Undefined if neither the policy nor an ACL of the bucket itself admits strangers. */
function findBucketLevel(bucket: Container): 'read' | 'list' | 'custom' | undefined {
  const rights = rightsOf(bucket);
  const { ignorePublicAcls, restrictPublicBuckets } = rights.publicAccess;
  if (rights.isPolicyPublic ? !restrictPublicBuckets : admitsByAddress(rights.policy))
    return 'custom';
  if (ignorePublicAcls) return undefined;
  const readers = entriesOf(bucket.system, readAclField);
  const others = [
    ...readers.filter((entry) => entry !== '.r:*'),
    ...entriesOf(bucket.system, writeAclField),
  ];
  if (others.some(isPublicEntry) || (areAclsEnabled(rights) && isPublicAcl(rights.acl)))
    return 'custom';
  return aclAccessOf(bucket);
}

/** What `withPublicAccess` has opened, whatever else admits strangers. */
export function aclAccessOf(bucket: Container): 'read' | 'list' | undefined {
  const readers = entriesOf(bucket.system, readAclField);
  if (rightsOf(bucket).publicAccess.ignorePublicAcls || !readers.includes('.r:*')) return undefined;
  return readers.includes('.rlistings') ? 'list' : 'read';
}

/** Closing a bucket must not refuse new links, so it spares the links of Signature Version 2. */
export function withAccess(
  bucket: Container,
  { access, keepLinks }: AccessChange,
  ending: LinkEnding,
): Container {
  const next = { ...bucket, system: withPublicAccess(bucket, access) };
  if (access !== 'off' || keepLinks === true) return next;
  return { ...next, ...withLinksEnded(next, { ...ending, sparesV2: true }) };
}

/**
 * Only Block Public Access also closes what a policy or an object's ACL opens. Opening lifts the
 * block for ACLs alone, and the bucket's ACLs lose their public grants, so no write access returns.
 */
function withPublicAccess(bucket: Container, access: PublicAccess): Fields {
  const system = withPublicEntries(bucket, access);
  if (access === 'off') return withStrangersBlocked(system);
  const block = entriesOf(system, publicAccessField).filter((one) => !one.endsWith('Acls'));
  return withChanges(system, { [publicAccessField]: block.join() || undefined });
}

/** Replaces all public grants of the bucket's own ACLs. */
export function withPublicEntries(bucket: Container, access: PublicAccess): Fields {
  const { acl } = rightsOf(bucket);
  const kept = (field: string) =>
    entriesOf(bucket.system, field).filter((one) => !isPublicEntry(one) && one !== '.rlistings');
  const grants = acl.grants.filter((grant) => !isPublicGrant(grant));
  return withChanges(bucket.system, {
    [readAclField]: [...publicEntries[access], ...kept(readAclField)].join() || undefined,
    [writeAclField]: kept(writeAclField).join() || undefined,
    ...(isPublicAcl(acl) && { [aclField]: encodeAcl({ ...acl, grants }) }),
  });
}

export const publicFields = (access: Exclude<PublicAccess, 'off'>): Fields => ({
  [readAclField]: publicEntries[access].join(),
});

/** A website's visitors are anonymous, so the bucket is opened and closed with its website. */
export function accessForWebsite(bucket: Container, isOn: boolean): PublicAccess | undefined {
  if (isOn) return findBucketLevel(bucket) === undefined ? 'read' : undefined;
  return optionsOf(bucket).is_website ? 'off' : undefined;
}
