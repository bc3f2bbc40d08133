/** Authorization of IAM and STS actions. */

import { isOwner } from '../../access/caller.ts';
import { evaluatePolicy, namesPrincipal } from '../access/evaluate-policy.ts';
import { MatchBudget } from '../access/glob.ts';
import { parsePolicy } from '../access/policy-document.ts';
import { principalOf, userNameOf } from '../access/request-context.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { IamFailure } from './iam-failure.ts';
import type { Query } from './query.ts';
import { type Grounds, keystoneGround } from './sharing-records.ts';

type Requester = Pick<Query, 'caller' | 'context'>;

/** The caller's own policies decide. A caller without any must own the account. */
function may(query: Query, action: string, resource: string): boolean {
  const { identity, account } = query.caller;
  const { isWithinSession, allowed, denied } = verdictsOf(query, action, resource);
  if (!isWithinSession) return false;
  if (identity.policies === undefined) return isOwner({ identity, referer: undefined }, account);
  return allowed && !denied;
}

function verdictsOf({ caller, context }: Requester, action: string, resource: string) {
  const { identity } = caller;
  const principal = principalOf(caller);
  const question = { principal, action, resource, context };
  const effort = new MatchBudget();
  const verdictOf = (text: string) => evaluatePolicy(parsePolicy(text, {}), question, effort);
  const { policies = [], sessionPolicy } = identity;
  const verdicts = policies.map(verdictOf);
  return {
    isWithinSession: sessionPolicy === undefined || verdictOf(sessionPolicy) === 'allow',
    allowed: verdicts.includes('allow'),
    denied: verdicts.includes('deny'),
    verdicts,
  };
}

/** The caller's credentials, and those of its policies that allow the action. */
export function groundsOf(query: Query, action: string, resource: string): Grounds {
  const { identity, accessKey } = query.caller;
  if (identity.grounds === undefined) return { [keystoneGround + accessKey]: {} };
  const { verdicts } = verdictsOf(query, action, resource);
  const allowing = identity.grounds.ofPolicies.filter((_, at) => verdicts[at] === 'allow');
  return Object.assign({}, identity.grounds.ofCredentials, ...allowing);
}

export async function checkMayManage(query: Query, action: string): Promise<void> {
  const { caller } = query;
  if (may(query, `iam:${action}`, await resourceOf(query, action))) return;
  throw new IamFailure(
    'AccessDenied',
    `${principalOf(caller).arns[0]} is not authorized to perform: iam:${action}`,
  );
}

/** The action's resource ARN, so that a policy can limit users to their own keys. */
async function resourceOf({ accounts, caller, find }: Query, action: string): Promise<string> {
  const { account, identity } = caller;
  const own = /AccessKey|(Get|List)User/.test(action) ? userNameOf(caller) : undefined;
  const { users, groups, roles } = accounts.store;
  const named = [
    { kind: 'group', store: groups, name: find('GroupName') },
    { kind: 'role', store: roles, name: find('RoleName') },
    { kind: 'user', store: users, name: find('UserName') ?? own },
  ];
  const prefix = `arn:aws:iam::${identity.projectId}:`;
  for (const { kind, store, name } of named) {
    if (name === undefined) continue;
    const entity = await store.find(account, name);
    return `${prefix}${kind}${entity?.path ?? find('Path') ?? '/'}${entity?.name ?? name}`;
  }
  return find('PolicyArn') ?? `${prefix}*`;
}

/** An IAM user needs an Allow of its own, unless the trust policy names it. A Deny always wins. */
export function mayAssume(query: Requester, roleArn: string, trustPolicy: string): boolean {
  const trust = trustOf(query, trustPolicy);
  if (trust === 'no') return false;
  const { policies, sessionPolicy } = query.caller.identity;
  if (policies === undefined && sessionPolicy === undefined) return true;
  const verdicts = verdictsOf(query, 'sts:AssumeRole', roleArn);
  return verdicts.isWithinSession && !verdicts.denied && (verdicts.allowed || trust === 'by-name');
}

/** Evaluates the trust policy. `by-name`: it names the caller, not just its project or `*`. */
function trustOf({ caller, context }: Requester, trust: string): 'no' | 'yes' | 'by-name' {
  try {
    const principal = principalOf(caller);
    const question = {
      principal,
      action: 'sts:AssumeRole',
      resource: '*',
      context,
    };
    const statements = parsePolicy(trust, { trust: true });
    if (evaluatePolicy(statements, question) !== 'allow') return 'no';
    const named = statements.filter(
      ({ principals }) =>
        principals?.inverted === false &&
        principals.aws.some((arn) => namesPrincipal(arn, principal)),
    );
    return evaluatePolicy(named, question) === 'allow' ? 'by-name' : 'yes';
  } catch (error) {
    if (error instanceof S3Failure) return 'no';
    throw error;
  }
}

export function checkPolicy(text: string, bounds: { readonly trust?: boolean } = {}): void {
  try {
    parsePolicy(text, { ...bounds, isNew: true });
  } catch (error) {
    if (!(error instanceof S3Failure) || error.s3Code === 'NotImplemented') throw error;
    throw new IamFailure('MalformedPolicyDocument', error.message, error);
  }
}

export function checkName(name: string): string {
  if (/^[\w+=,.@-]{1,128}$/.test(name)) return name;
  throw new IamFailure(
    'ValidationError',
    'The IAM name is invalid. Use 1 to 128 letters, digits or characters from +=,.@-_.',
  );
}

export function pathOf(query: Query, parameter = 'Path'): string {
  const path = query.find(parameter) ?? '/';
  if (/^\/([\w+=,.@/-]{0,500}\/)?$/.test(path)) return path;
  throw new IamFailure(
    'ValidationError',
    'The IAM path is invalid. It must begin and end with a slash.',
  );
}

export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
