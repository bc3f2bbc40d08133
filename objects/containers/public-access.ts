/** The part of S3's Block Public Access that work outside a request sets and obeys. */
import type { Fields } from '../fields.ts';
import { aclField, decodeAcl, encodeAcl, type Grant } from '../rows/s3-acl.ts';
import type { Container } from './container-service.ts';

/** The system field that lists a bucket's blocks, such as `BlockPublicAcls`. */
export const publicAccessField = 's3-public-access-block';

/** `publicAccessField` lists the flags that are enabled. */
export const publicAccessFlags = [
  'BlockPublicAcls',
  'IgnorePublicAcls',
  'BlockPublicPolicy',
  'RestrictPublicBuckets',
] as const;

/** Makes a bucket private: no public policy and no public ACL admits anyone. Its links stay. */
export const withStrangersBlocked = (system: Fields): Fields => ({
  ...system,
  [publicAccessField]: publicAccessFlags.join(),
});

/** The system fields of a new bucket. MinIO accepts a public ACL, and keeps the object private. */
export const newBucketFields = ({ followsMinio }: { readonly followsMinio?: boolean }): Fields =>
  followsMinio === true ? { [publicAccessField]: 'IgnorePublicAcls' } : {};

/**
 * Present from a bucket's creation until before an object first gets a public ACL. Without this
 * field nothing is known about the objects, as in the buckets of earlier releases and of imports. A
 * bucket has the field only while every writer of its objects would remove it.
 */
export const privateObjectsField = 's3-private-objects';

export const privateObjects: Fields = { [privateObjectsField]: 'all' };

export function withoutPrivateObjects({ [privateObjectsField]: _, ...system }: Fields): Fields {
  return system;
}

export const isPublicGrant = ({ grantee: { group } }: Grant): boolean =>
  group === 'AllUsers' || group === 'AuthenticatedUsers';

/** The system fields of an old version, as a new version may have them. */
export function withoutBlockedGrants(container: Container, system: Fields): Fields {
  const isBlocked = container.system[publicAccessField]?.split(',').includes('BlockPublicAcls');
  const { owner, grants } = decodeAcl(system[aclField], '');
  if (!isBlocked || !grants.some(isPublicGrant)) return system;
  const kept = grants.filter((grant) => !isPublicGrant(grant));
  return { ...system, [aclField]: encodeAcl({ owner, grants: kept }) };
}
