/** Puts decisions and their principals into words, for administrators and a bucket's owners. */
import type { Identity } from '../../authenticator.ts';
import { ownerId } from '../../s3/access/owner-id.ts';
import type { Statement } from '../../s3/access/policy-types.ts';
import type { ActionSet } from '../action-table.ts';
import type { Caller } from '../caller.ts';
import type { Decision, Reason, Rule } from '../decision.ts';

/** A phrase that can follow "because". */
export function describeDecision({ effect, reason, origin }: Decision): string {
  const verb = effect === 'allow' ? 'allows it' : 'denies it';
  const isNamed = reason.by === 'statement' || reason.by === 'table';
  const text = isNamed ? `${describeReason(reason)} ${verb}` : describeReason(reason);
  if (origin === undefined) return text;
  return origin === 'any user'
    ? `${text} for a user who may know the signing key`
    : `${text} for ${origin.userName}, from whom the credential derives`;
}

export function describeReason(reason: Reason): string {
  if (reason.by === 'rule') return rules[reason.rule];
  if (reason.by === 'table') return describeEntry(reason.set, reason.entry);
  const statement = describeStatement(reason.statement, reason.policy);
  return reason.by === 'statement'
    ? statement
    : `${statement} does not name the caller itself, and the caller's own role or policies do not include the action`;
}

export const describeStatement = ({ position, sid }: Statement, policy: string): string =>
  `statement ${position}${sid === undefined ? '' : ` (${sid})`} of ${policy}`;

function describeEntry(set: ActionSet, entry: string): string {
  const [place, , right] = set.split(' ');
  if (set === 'cloud administrator') return `the role ${entry} over the whole cloud`;
  if (place === 'project') return `the role ${entry}`;
  if (place === 'account') return `the right ${entry} in the account ACL`;
  if (place === 'container')
    return `the entry ${entry} of the container's ${right === 'write' ? 'write' : 'read'} ACL`;
  if (right !== undefined) return `the grant of ${right} to ${entry} in the ${place} ACL`;
  return `the ${set} of ${entry}`;
}

const rules: Readonly<Record<Rule, string>> = {
  'no-grant': 'no role, policy or ACL allows it',
  'no-identity-policy': "none of the caller's IAM policies allows it",
  'not-trusted': "the role's trust policy does not admit the caller",
  'outside-session': 'the policy of the session or key does not allow it',
  'outside-signature': 'the signature does not cover it',
  'links-ended': "the bucket's links were ended",
  'internal-bucket': 'the bucket is internal, and admits only administrators of the cloud',
  'access-rules': 'the access rules of the application credential do not allow it',
  'public-access-blocked': 'Block Public Access disables the public grant that would allow it',
  'old-versions': 'the ACL that admits the caller covers current objects only',
  'project-disabled': 'the project is disabled or deleted',
  'too-costly': "matching the policies' wildcards took too long",
  'owner-keeps-policy': 'an owner can always change the bucket policy, unless it waived that',
  'own-credentials': 'a user manages its own access keys',
  'part-of-upload': 'whoever may upload an object may tag it',
};

export function describeCaller({ identity, grant }: Caller): string {
  if (grant !== undefined) return `a signed request of project ${ownerId(grant.account)}`;
  return identity === undefined ? 'an anonymous caller' : describeIdentity(identity);
}

function describeIdentity(identity: Identity): string {
  const { parent, sessionArn, policies, userName, projectName, projectId } = identity;
  if (parent !== undefined) return `a service account of ${describeIdentity(parent)}`;
  if (sessionArn !== undefined) return sessionArn;
  const name = `${policies === undefined ? 'user' : 'IAM user'} ${userName}`;
  return projectId === undefined ? name : `${name} of project ${projectName || projectId}`;
}
