/**
 * Background work has the rights of the bucket's project. A caller who configures it without owning
 * the project must have the rights that the work uses. Work that discloses data records that
 * author, and stops when the author loses them.
 */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Clock } from '#common';
import type { Container, Fields } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { isOwner } from '../../access/caller.ts';
import type { AddressedObject } from '../../access/decision.ts';
import { isAllowed } from '../../access/enforce.ts';
import { freeTicket } from '../../admission/ticket.ts';
import { accountOf, type Identity, memberOf } from '../../authenticator.ts';
import type { Accounts } from '../iam/accounts.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { s3Principal } from './s3-principal.ts';

/**
 * An owner can rewrite every policy of the project, so no policy limits what an owner configures.
 */
export function isProjectOwner({ caller, rules }: S3Request, account: string): boolean {
  if (caller === undefined) return false;
  const { identity } = caller;
  if (identity.policies !== undefined || identity.sessionPolicy !== undefined) return false;
  return isOwner({ identity, referer: undefined, rules }, account);
}

export interface UsedRight {
  /** Such as `Access logging`. */
  readonly work: string;
  readonly bucket: Container;
  readonly action: Action;
  /** Absent for an action on the bucket. */
  readonly prefix?: string;
}

export function checkMayDelegate(request: S3Request, right: UsedRight): void {
  const { work, bucket, action, prefix } = right;
  if (isProjectOwner(request, bucket.account)) return;
  const object: AddressedObject | undefined =
    prefix === undefined ? undefined : { key: prefix, isPrefix: true };
  if (isAllowed(s3Principal(request), action, { account: bucket.account, bucket, object })) return;
  const resource = `arn:aws:s3:::${bucket.name}${prefix === undefined ? '' : `/${prefix}*`}`;
  throw new S3Failure('AccessDenied', {
    message: `${work} requires ${action} on ${resource} of the caller. Allow that action, or let a member of the project put the configuration.`,
  });
}

/** docs/formats/replication.md */
const Authorship = Type.Object({
  /**
   * The configuration's digest. An earlier release replaces the configuration, but not this field.
   */
  digest: Type.String(),
  /** Absent for an owner of the project. */
  author: Type.Optional(
    Type.Object({
      kind: Type.Enum(['keystone', 'user', 'role', 'anonymous']),
      project: Type.String(),
      id: Type.String(),
      name: Type.String(),
      roles: Type.Array(Type.String()),
      /** Set for a role. */
      session: Type.Optional(Type.String()),
      from: Type.String(),
      secure: Type.Boolean(),
    }),
  ),
});
type Author = NonNullable<Static<typeof Authorship>['author']>;

export interface Configuration {
  /** `replication`, or `inventory ID`. */
  readonly name: string;
  /** The configuration, as stored. */
  readonly text: string;
}

export const authorField = (name: string): string => `s3-author ${name}`;

export function authorFields(
  request: S3Request,
  account: string,
  { name, text }: Configuration,
): Fields {
  const digest = hash('md5', text);
  const stored = isProjectOwner(request, account)
    ? { digest }
    : { digest, author: authorOf(request) };
  return { [authorField(name)]: JSON.stringify(stored) };
}

function authorOf({ caller, clientIp: from, secure }: S3Request): Author {
  const origin = { from, secure, project: caller?.identity.projectId ?? '', roles: [] };
  if (caller === undefined) return { ...origin, kind: 'anonymous', id: '', name: '' };
  const { userId: id, userName: name, roleArn, policies, roles } = caller.identity;
  if (policies === undefined) return { ...origin, kind: 'keystone', id, name, roles: [...roles] };
  if (roleArn === undefined) return { ...origin, kind: 'user', id, name };
  const role = roleArn.slice(roleArn.lastIndexOf('/') + 1);
  return { ...origin, kind: 'role', id: id.slice(0, id.indexOf(':')), name: role, session: name };
}

/** Undefined for a configuration that an earlier release stored. */
export function findAuthorship({ system }: Container, { name, text }: Configuration) {
  const field = system[authorField(name)];
  const stored = field === undefined ? undefined : Value.Parse(Authorship, JSON.parse(field));
  return stored?.digest === hash('md5', text) ? stored : undefined;
}

export interface AuthorSources {
  readonly clock: Clock;
  readonly accounts?: Pick<Accounts, 'findIdentity' | 'rules'> | undefined;
}

/** A request with the author's present rights; undefined if the project's rights apply. */
export async function findAuthorRequest(
  { clock, accounts }: AuthorSources,
  bucket: Container,
  configuration: Configuration,
): Promise<S3Request | undefined> {
  // Saves the digest of a long configuration for each replicated key.
  if (bucket.system[authorField(configuration.name)]?.includes('"author"') !== true) return;
  const author = findAuthorship(bucket, configuration)?.author;
  if (author === undefined) return undefined;
  const { kind, project, id, name, roles, session, from, secure } = author;
  const origin = { clientIp: from, secure, rules: accounts?.rules };
  if (kind === 'anonymous') return { ...backgroundRequest(undefined, clock), ...origin };
  const identity =
    kind === 'keystone'
      ? { ...memberOf(project), userId: id, userName: name, roles }
      : await accounts?.findIdentity(accountOf(project), { kind, id, name, session });
  if (identity !== undefined) return { ...backgroundRequest(identity, clock), ...origin };
  throw new S3Failure('AccessDenied', {
    message: `The IAM ${kind} ${name} configured the ${configuration.name} of ${bucket.name}, and no longer exists. Put the configuration again.`,
  });
}

export function backgroundRequest(identity: Identity | undefined, clock: Clock): S3Request {
  return {
    head: { method: 'PUT', path: '', query: '', headers: new Map() },
    query: new Map(),
    bucket: '',
    key: '',
    caller: identity && { accessKey: '', identity, account: accountOf(identity.projectId ?? '') },
    payload: { kind: 'unsigned' },
    signature: undefined,
    nowMs: clock.nowUs() / 1000,
    clock,
    clientIp: '',
    secure: true,
    prefix: '',
    requestId: '',
    hostId: '',
    trace: { operation: 'Background' },
    ticket: freeTicket,
    dayMs: 86_400_000,
    wire: Readable.from([]),
  };
}
