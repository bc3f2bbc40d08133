/** Finds the entry of a container ACL, or the grant of an S3 ACL, that allows an action. */
import { type Acl, aclField, type Container, decodeAcl, versioningOf } from '#objects';
import { areAclsEnabled, rightsOf } from '../s3/access/bucket-rights.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import { type Action, includes, isActionSet } from './action-table.ts';
import type { Caller, Principal } from './caller.ts';
import type { Reason, Resource, Rule } from './decision.ts';
import {
  entriesOf,
  entryMatchesCaller,
  findReferrerEntry,
  isPublicEntry,
  readAclField,
  writeAclField,
} from './entries.ts';
import { holdersIn } from './names/holders.ts';

export interface AclRequest {
  readonly principal: Principal;
  readonly caller: Caller;
  readonly action: Action;
  readonly resource: Resource;
  readonly bucket: Container;
  /** Whether an S3 grant to the caller's project applies to the caller. */
  readonly actsForProject: boolean;
}

interface Limits {
  readonly ignoresPublic: boolean;
  /** Whether a version may be other than the current version. */
  readonly hasVersions: boolean;
}

const limitsOf = (bucket: Container): Limits => ({
  ignoresPublic: rightsOf(bucket).publicAccess.ignorePublicAcls,
  hasVersions: versioningOf(bucket) !== 'off',
});

export const findAclGrant = (request: AclRequest): Reason | undefined =>
  findWithin(limitsOf(request.bucket), request);

/** Names the limit without which an ACL would have allowed the action. */
export function whyNoAclGrant(request: AclRequest): Rule {
  const limits = limitsOf(request.bucket);
  if (limits.ignoresPublic && findWithin({ ...limits, ignoresPublic: false }, request))
    return 'public-access-blocked';
  if (limits.hasVersions && findWithin({ ...limits, hasVersions: false }, request))
    return 'old-versions';
  return 'no-grant';
}

function findWithin(limits: Limits, request: AclRequest): Reason | undefined {
  const { principal, action, resource, bucket } = request;
  const current = limits.hasVersions ? action : action.replace(/Versions?/i, '');
  const entry = findContainerEntry(request, current, limits);
  const rights = rightsOf(bucket);
  if (entry !== undefined || principal.api !== 's3' || !areAclsEnabled(rights)) return entry;
  const grantIn = (on: 'bucket' | 'object', acl: Acl, wanted: string) =>
    findS3Grant(request, { on, acl, action: wanted }, limits);
  // The writer owns a new object.
  const onBucket = resource.isNew && action === 's3:PutObjectAcl' ? 's3:PutObject' : current;
  const byBucket = grantIn('bucket', rights.acl, onBucket);
  const info = resource.object?.info;
  if (byBucket !== undefined || info === undefined) return byBucket;
  const { owner, grants } = decodeAcl(info.system[aclField], ownerId(bucket.account));
  const ofOwner = { grantee: { id: owner }, permission: 'FULL_CONTROL' } as const;
  return grantIn('object', { owner, grants: [...grants, ofOwner] }, action);
}

const containerSets = ['container ACL read', 'container ACL list', 'container ACL write'] as const;

function findContainerEntry(
  { caller, bucket }: AclRequest,
  action: string,
  { ignoresPublic }: Limits,
): Reason | undefined {
  const set = containerSets.find((name) => includes(name, action));
  if (set === undefined) return undefined;
  const writes = set === 'container ACL write';
  const all = entriesOf(bucket.system, writes ? writeAclField : readAclField);
  const holders = holdersIn(bucket.system, writes ? writeAclField : readAclField);
  const entries = ignoresPublic ? all.filter((entry) => !isPublicEntry(entry)) : all;
  const admitsReferrers = set === 'container ACL read' || (!writes && all.includes('.rlistings'));
  const entry =
    entries.find((each) => entryMatchesCaller(caller, each, bucket.account, holders)) ??
    (admitsReferrers ? findReferrerEntry(caller.referer, entries) : undefined);
  return entry === undefined ? undefined : { by: 'table', set, entry };
}

const permissions = ['READ', 'WRITE', 'READ_ACP', 'WRITE_ACP'] as const;

function findS3Grant(
  { caller: { identity }, actsForProject }: AclRequest,
  { on, acl, action }: { readonly on: string; readonly acl: Acl; readonly action: string },
  { ignoresPublic }: Limits,
): Reason | undefined {
  for (const wanted of permissions) {
    const set = `${on} ACL ${wanted}`;
    if (!isActionSet(set) || !includes(set, action)) continue;
    const grant = acl.grants.find(({ grantee: { id, group }, permission }) => {
      if (permission !== wanted && permission !== 'FULL_CONTROL') return false;
      if (id !== undefined) return actsForProject && id === identity?.projectId;
      if (ignoresPublic) return false;
      return group === 'AllUsers' || (group === 'AuthenticatedUsers' && identity !== undefined);
    });
    if (grant) return { by: 'table', set, entry: grant.grantee.id ?? grant.grantee.group ?? '' };
  }
  return undefined;
}
