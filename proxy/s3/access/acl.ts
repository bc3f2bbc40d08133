/** The groups of S3's access control lists (ACLs), and the grants of the canned ACLs. */
import { type Acl, type Grant, type GroupName, isPublicGrant, privateAcl } from '#objects';

export const groupUris: Readonly<Record<GroupName, string>> = {
  AllUsers: 'http://acs.amazonaws.com/groups/global/AllUsers',
  AuthenticatedUsers: 'http://acs.amazonaws.com/groups/global/AuthenticatedUsers',
  LogDelivery: 'http://acs.amazonaws.com/groups/s3/LogDelivery',
};

export const isPublicAcl = ({ grants }: Acl): boolean => grants.some(isPublicGrant);

const canned: Readonly<Record<string, readonly Grant[]>> = {
  private: [],
  'public-read': [{ grantee: { group: 'AllUsers' }, permission: 'READ' }],
  'public-read-write': [
    { grantee: { group: 'AllUsers' }, permission: 'READ' },
    { grantee: { group: 'AllUsers' }, permission: 'WRITE' },
  ],
  'authenticated-read': [{ grantee: { group: 'AuthenticatedUsers' }, permission: 'READ' }],
  'log-delivery-write': [
    { grantee: { group: 'LogDelivery' }, permission: 'WRITE' },
    { grantee: { group: 'LogDelivery' }, permission: 'READ_ACP' },
  ],
  'aws-exec-read': [],
};

/** Undefined for an unknown name. */
export function cannedAcl(name: string, owner: string, bucketOwner: string): Acl | undefined {
  const { grants } = privateAcl(owner);
  const others: Grant = { grantee: { id: bucketOwner }, permission: 'READ' };
  if (name === 'bucket-owner-read')
    return { owner, grants: owner === bucketOwner ? grants : [...grants, others] };
  if (name === 'bucket-owner-full-control')
    return {
      owner,
      grants:
        owner === bucketOwner ? grants : [...grants, { ...others, permission: 'FULL_CONTROL' }],
    };
  const extra = Object.hasOwn(canned, name) ? canned[name] : undefined;
  return extra === undefined ? undefined : { owner, grants: [...grants, ...extra] };
}
