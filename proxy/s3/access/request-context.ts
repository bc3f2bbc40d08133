/** The values of policy condition keys for a request. */

import type { Container, TagList } from '#objects';
import type { AddressedObject } from '../../access/decision.ts';
import { parseTagQuery, tagsOf } from '../config/tags.ts';
import type { Caller, S3Request } from '../request/request.ts';
import { ownerId } from './owner-id.ts';
import type { PrincipalNames } from './policy-request.ts';

export function principalOf(caller: Pick<Caller, 'identity'>): PrincipalNames {
  const { identity } = caller;
  const accountId = identity.projectId ?? '';
  const { userId, roleArn, sessionArn, nameSuffix } = identity;
  // The caller chooses the session name, so it must not match a user.
  if (roleArn !== undefined && sessionArn !== undefined) {
    const [id] = userId.split(':', 1);
    return { id, accountId, canonicalId: accountId, arns: [roleArn, sessionArn], nameSuffix };
  }
  const { userName, formerUserName, userPath = '/' } = identity;
  const names = formerUserName === undefined ? [userName] : [formerUserName, userName];
  const arns = names.map((name) => `arn:aws:iam::${accountId}:user${userPath}${name}`);
  return { id: userId, accountId, canonicalId: accountId, arns, nameSuffix };
}

export type ConditionSource = Pick<
  S3Request,
  | 'caller'
  | 'nowMs'
  | 'clientIp'
  | 'secure'
  | 'query'
  | 'key'
  | 'signature'
  | 'requestLock'
  | 'requestTags'
> & { readonly head: Pick<S3Request['head'], 'headers'> };

type Values = readonly string[] | undefined;

function one(value: string | undefined): Values {
  return value === undefined ? undefined : [value];
}

/**
 * This prefix plus a parameter's name is the key of its value without S3's default. Policies cannot
 * use such a key.
 */
export const queryKeyPrefix = 'query:';

/** Maps lowercase keys to values; undefined if the request has none. */
export function contextOf(
  request: ConditionSource,
  container: Pick<Container, 'account'>,
  object: AddressedObject | undefined,
): (key: string) => Values {
  const { caller, nowMs } = request;
  const fixed: Readonly<Record<string, () => Values>> = {
    'aws:sourceip': () => one(request.clientIp),
    'aws:securetransport': () => [String(request.secure)],
    'aws:referer': () => one(request.head.headers.get('referer')),
    'aws:useragent': () => one(request.head.headers.get('user-agent')),
    'aws:currenttime': () => [new Date(nowMs).toISOString()],
    'aws:epochtime': () => [String(Math.floor(nowMs / 1000))],
    'aws:username': () => one(caller?.identity.formerUserName ?? userNameOf(caller)),
    'aws:userid': () => one(caller?.identity.userId),
    'aws:principaltype': () => [principalType(caller)],
    'aws:principalaccount': () => one(caller?.identity.projectId),
    'aws:principalarn': () => one(caller && principalOf(caller).arns[0]),
    'aws:principalisawsservice': () => one(caller && 'false'),
    'aws:viaawsservice': () => one(caller && 'false'),
    'aws:resourceaccount': () => [ownerId(container.account)],
    's3:resourceaccount': () => [ownerId(container.account)],
    's3:authtype': () => one(request.signature?.kind),
    's3:signatureversion': () => one(request.signature?.version),
    's3:signatureage': () => one(request.signature && String(request.signature.ageMs)),
    's3:prefix': () => one(request.query.get('prefix') ?? (request.key === '' ? '' : undefined)),
    's3:delimiter': () => one(request.query.get('delimiter')),
    's3:max-keys': () =>
      one(request.query.get('max-keys') ?? (request.key === '' ? '1000' : undefined)),
    's3:versionid': () => one(request.query.get('versionId')),
    's3:locationconstraint': () => one(request.query.get('location')),
    's3:object-lock-mode': () => one(lockOf(request, 'mode')),
    's3:object-lock-legal-hold': () => one(lockOf(request, 'legal-hold')),
    's3:object-lock-retain-until-date': () => one(lockOf(request, 'retain-until-date')),
    's3:object-lock-remaining-retention-days': () => one(remainingDays(request)),
    's3:requestobjecttagkeys': () => requestTags(request)?.map(([name]) => name),
  };
  return (key) => {
    if (Object.hasOwn(fixed, key)) return fixed[key]?.();
    if (key.startsWith(queryKeyPrefix))
      return one(request.query.get(key.slice(queryKeyPrefix.length)));
    if (key.startsWith('jwt:')) return claimOf(caller, key.slice('jwt:'.length));
    if (key.startsWith('s3:existingobjecttag/'))
      return tagValue(object?.info && tagsOf(object.info.system), key);
    if (key.startsWith('s3:requestobjecttag/')) return tagValue(requestTags(request), key);
    if (key.startsWith('s3:x-amz-') || key === 's3:if-match' || key === 's3:if-none-match')
      return one(request.head.headers.get(key.slice(3)));
    return undefined;
  };
}

/** Undefined for role sessions, whose names the caller chooses. */
export function userNameOf(caller: Caller | undefined): string | undefined {
  return caller?.identity.roleArn === undefined ? caller?.identity.userName : undefined;
}

function claimOf(caller: Caller | undefined, name: string): Values {
  const { claims = {} } = caller?.identity ?? {};
  return Object.hasOwn(claims, name) ? claims[name] : undefined;
}

function principalType(caller: Caller | undefined): string {
  if (caller === undefined) return 'Anonymous';
  return caller.identity.roleArn === undefined ? 'User' : 'AssumedRole';
}

function lockOf({ requestLock, head }: ConditionSource, what: string): string | undefined {
  const name = `x-amz-object-lock-${what}`;
  return requestLock === undefined ? head.headers.get(name) : requestLock[name];
}

function remainingDays(request: ConditionSource): string | undefined {
  const until = lockOf(request, 'retain-until-date');
  const ms = until === undefined ? Number.NaN : Date.parse(until);
  return Number.isNaN(ms) ? undefined : String(Math.ceil((ms - request.nowMs) / 86_400_000));
}

/** Condition keys are lowercased, but tag keys are not. */
function tagValue(tags: TagList | undefined, key: string): Values {
  const tagKey = key.slice(key.indexOf('/') + 1);
  return one(tags?.find(([name]) => name.toLowerCase() === tagKey)?.[1]);
}

function requestTags(request: ConditionSource): TagList | undefined {
  if (request.requestTags !== undefined) return request.requestTags;
  const header = request.head.headers.get('x-amz-tagging');
  return header === undefined ? undefined : parseTagQuery(header);
}
