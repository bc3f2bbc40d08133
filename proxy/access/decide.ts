/**
 * The one decision on access, for S3, Swift, IAM, STS, MinIO's admin API and volume exports.
 *
 * 1. A Deny in any policy wins: the bucket's or the role's, the identity's, or the session's.
 * 2. A session policy and the access rules of a token only restrict.
 * 3. In its own project, the caller's role or IAM policies allow.
 * 4. The resource allows, by its policy or an ACL. A grant to a whole project reaches only those
 *    of its users whose own permissions include the action.
 * 5. A derived credential is refused whatever its origin is refused.
 * 6. An internal bucket has the data of all projects, and admits only cloud administrators.
 * 7. So does the account of a disabled or deleted project.
 */
import { isInternal } from '#objects';
import { accountOf, type Identity } from '../authenticator.ts';
import { rightsOf } from '../s3/access/bucket-rights.ts';
import { findAclGrant, whyNoAclGrant } from './acl-grants.ts';
import { type Action, includes } from './action-table.ts';
import type { Principal } from './caller.ts';
import {
  type Caller,
  findRole,
  type Grant,
  isAccountDisabled,
  isOwnAccount,
  isOwner,
  isReseller,
} from './caller.ts';
import type { Decision, Reason, Resource, Rule } from './decision.ts';
import { type Findings, noFindings, PolicySearch } from './policy-search.ts';
import { breaksAccessRules } from './token-rules.ts';

export function decide(principal: Principal, action: Action, resource: Resource): Decision {
  const { caller } = principal;
  if (resource.bucket !== undefined && isInternal(resource.bucket) && !isReseller(caller))
    return refuse('internal-bucket');
  if (isAccountDisabled(caller, resource.account)) return refuse('project-disabled');
  if (caller.grant !== undefined) return decideSigned(principal, caller.grant, action, resource);
  const own = decideAs(caller, { principal, action, resource });
  const parent = caller.identity?.parent;
  if (parent === undefined || own.effect === 'deny') return own;
  const inherited = decideAs({ ...caller, identity: parent }, { principal, action, resource });
  const isRefused =
    inherited.effect === 'deny' || (inherited.effect === 'none' && own.effect === 'allow');
  return isRefused ? { ...inherited, origin: parent } : own;
}

interface Question {
  readonly principal: Principal;
  readonly action: Action;
  readonly resource: Resource;
}

const byRule = (rule: Rule): Reason => ({ by: 'rule', rule });
const allow = (reason: Reason): Decision => ({ effect: 'allow', reason });
const refuse = (rule: Rule): Decision => ({ effect: 'none', reason: byRule(rule) });

function decideAs(caller: Caller, question: Question): Decision {
  const { action, resource } = question;
  const { identity } = caller;
  const found = hasPolicies(identity, resource)
    ? new PolicySearch(question, identity).findAll()
    : noFindings;
  if (found.deny !== undefined)
    return keepsPolicy(caller, question)
      ? allow(byRule('owner-keeps-policy'))
      : { effect: 'deny', reason: found.deny };
  if (found.isOutsideSession) return refuse('outside-session');
  if (breaksAccessRules(caller, action, resource)) return refuse('access-rules');
  const decision =
    resource.trust === undefined
      ? findGrant(caller, question, found)
      : findTrust(caller, action, found);
  const { allowingPolicies } = found;
  return allowingPolicies.length === 0 ? decision : { ...decision, allowingPolicies };
}

const isUnrestricted = (identity: Identity | undefined): boolean =>
  identity?.policies === undefined && identity?.sessionPolicy === undefined;

const hasPolicies = (identity: Identity | undefined, { bucket, trust }: Resource): boolean =>
  !isUnrestricted(identity) ||
  trust !== undefined ||
  (bucket !== undefined && rightsOf(bucket).policy.length > 0);

/** A bucket policy cannot lock an owner out of changing it, unless the owner confirmed that. */
function keepsPolicy(caller: Caller, { action, resource: { bucket } }: Question): boolean {
  return (
    bucket !== undefined &&
    /^s3:(Get|Put|Delete)BucketPolicy$/i.test(action) &&
    isUnrestricted(caller.identity) &&
    !rightsOf(bucket).isPolicyConfirmed &&
    isOwner(caller, bucket.account)
  );
}

/**
 * What the caller may do in its own project, which is the most that a grant to that project passes
 * on.
 */
function findOwnPermission(caller: Caller, action: Action, found: Findings): Reason | undefined {
  const { projectId, policies } = caller.identity ?? {};
  if (policies !== undefined) return found.byIdentity;
  return projectId === undefined ? undefined : findRole(caller, accountOf(projectId), action);
}

function findTrust(caller: Caller, action: Action, found: Findings): Decision {
  if (found.byName !== undefined) return allow(found.byName);
  const general = found.byProject ?? found.byEveryone;
  if (general === undefined) return refuse('not-trusted');
  if (findOwnPermission(caller, action, found) !== undefined) return allow(general);
  return { effect: 'none', reason: { ...general, by: 'delegation' } };
}

function findGrant(caller: Caller, question: Question, found: Findings): Decision {
  const { principal, action, resource } = question;
  const { account, bucket } = resource;
  const isIam = caller.identity?.policies !== undefined;
  const byRole = isIam ? undefined : findRole(caller, account, action);
  if (byRole !== undefined) return allow(byRole);
  const isOurs = isOwnAccount(caller, account);
  const own = findOwnPermission(caller, action, found);
  const delegated = own === undefined || isOurs ? undefined : found.byProject;
  const byPolicy =
    principal.api === 's3' ? (found.byName ?? found.byEveryone ?? delegated) : undefined;
  if (isIam && isOurs) {
    const reason = own ?? byPolicy ?? (resource.isOwn ? byRule('own-credentials') : undefined);
    return reason === undefined ? refuse('no-identity-policy') : allow(reason);
  }
  if (isIam && own === undefined) return refuse('no-identity-policy');
  if (bucket === undefined) return refuse('no-grant');

  const { isPolicyPublic, publicAccess } = rightsOf(bucket);
  const isBlocked = isPolicyPublic && publicAccess.restrictPublicBuckets && !isOurs;
  if (byPolicy !== undefined && !isBlocked) return allow(byPolicy);
  const request = { ...question, caller, bucket, actsForProject: own !== undefined && !isOurs };
  const byAcl = findAclGrant(request);
  if (byAcl !== undefined) return allow(byAcl);
  if (resource.isNew && action === 's3:PutObjectTagging' && !isIam)
    return allow(byRule('part-of-upload'));
  if (byPolicy !== undefined) return refuse('public-access-blocked');
  if (found.byProject !== undefined && principal.api === 's3')
    return { effect: 'none', reason: { ...found.byProject, by: 'delegation' } };
  return refuse(whyNoAclGrant(request));
}

/**
 * The request is anonymous to policies, and a Deny of whoever may have signed the request applies
 * too.
 */
function decideSigned(
  principal: Principal,
  grant: Grant,
  action: Action,
  resource: Resource,
): Decision {
  const { signer, isExport } = grant;
  const question = { principal, action, resource };
  if (hasPolicies(undefined, resource)) {
    const { deny } = new PolicySearch(question, undefined).findAll();
    if (deny !== undefined) return { effect: 'deny', reason: deny };
    const ofSigner = signer && PolicySearch.findSignerDeny(question, signer);
    if (signer && ofSigner) return { effect: 'deny', reason: ofSigner, origin: signer };
  }
  const set = isExport === true ? 'volume export' : 'signing key';
  const isInScope =
    grant.account === resource.account &&
    (grant.container === undefined || grant.container === resource.bucket?.name);
  if (!isInScope || !includes(set, action)) return refuse('outside-signature');
  if (resource.bucket !== undefined && grant.isEndedFor?.(resource.bucket) === true)
    return refuse('links-ended');
  return allow({ by: 'table', set, entry: grant.container ?? grant.account });
}
