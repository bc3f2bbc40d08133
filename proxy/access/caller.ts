/** The caller and the accounts it owns. As in Swift, a project's operators own its accounts. */

import type { IncomingHttpHeaders } from 'node:http';
import { defaultsOf } from '#common';
import type { Container } from '#objects';
import { accountOf, type Identity } from '../authenticator.ts';
import type { MatchBudget } from '../s3/access/glob.ts';
import { type SwiftSettings, swiftSettings } from '../swift/settings.ts';
import { type Action, type ActionSet, includes } from './action-table.ts';
import type { Conditions, Decision, Reason, Resource } from './decision.ts';

/** Who makes a request, with the origins of its credentials, and how it makes the request. */
export interface Principal {
  readonly caller: Caller;
  /** The Allow of a bucket policy and S3's ACLs have no effect in Swift. */
  readonly api: 's3' | 'swift' | 'volume';
  /** The OpenID provider that vouches for a caller without an identity. */
  readonly issuer?: string;
  readonly trace?: AccessTrace | undefined;
  conditions(resource: Resource): Conditions;
  /** Shared by a request's decisions on buckets, so that a bulk request has only one budget. */
  budget?(): MatchBudget | undefined;
}

export interface Refusal {
  readonly caller: Caller;
  readonly action: Action;
  readonly resource: Resource;
  readonly decision: Decision;
}

/**
 * What the decisions on a request leave for administrators. The trace never reaches the response.
 */
export interface AccessTrace {
  /** What the request addresses. */
  bucket?: string | undefined;
  object?: string | undefined;
  /** The further objects on which the request was allowed to act. */
  others?: [action: string, bucket: string, object: string][];
  /** The account of `bucket`, if the request names it, and in the end the bucket's owner. */
  account?: string | undefined;
  /** The request was allowed some action in that account. */
  isAllowed?: true;
  /** Called when `isAllowed` is first set. */
  onAllowed?: (() => void) | undefined;
  /** A signature admitted the request, in place of an identity. */
  isGranted?: true;
  /** The last refusal. */
  refusal?: Refusal;
  /** Why credentials were rejected, where the response must not say. */
  cause?: string;
}

/** Whoever set a signing key. If that is unknown, any user of the project may have set it. */
export type Signer = Identity | 'any user';

/** Access granted by the request itself, such as by a signature. It replaces all other rights. */
export interface Grant {
  readonly account: string;
  /** Absent: all of the account's containers. */
  readonly container?: string;
  /** For a prefix-based temporary URL. Static web listings are limited to this prefix. */
  readonly prefix?: string;
  /** Set for a temporary URL or a form. */
  readonly signer?: Signer;
  /** Whether the bucket has ended this link. Asked for every bucket that the request reaches. */
  isEndedFor?(bucket: Container): boolean;
  /** The secret of a volume export, in place of a signature. */
  readonly isExport?: boolean;
}

/** The part of an `Exchange` on which decisions depend. */
export interface Sent {
  /** Lower-case names; values as bytes (latin1). */
  readonly headers: IncomingHttpHeaders;
  /** The client: the other end of the connection, or the address that a trusted proxy names. */
  readonly peer?: { readonly remoteAddress?: string | undefined } | undefined;
  readonly secure: boolean;
  /** The account and container, set once the path is parsed. */
  addressed?: { readonly account: string; readonly container?: string; readonly object?: string };
}

export interface Origin {
  readonly exchange: Sent & { trace?: AccessTrace };
  readonly query: ReadonlyMap<string, string>;
  readonly nowMs: number;
}

export interface Caller {
  /** Undefined for an anonymous request or an invalid token. */
  readonly identity: Identity | undefined;
  /** The identity of `X-Service-Token`: a service that acts for the caller. */
  readonly service?: Identity | undefined;
  readonly referer: string | undefined;
  readonly grant?: Grant;
  /** For the conditions of Swift's callers in bucket policies. */
  readonly origin?: Origin;
  /** Absent: the default rules. */
  readonly rules?: AccessRules | undefined;
  /** The caller's rights from the account ACLs loaded so far. */
  readonly rights?: Map<string, AccountRight | undefined>;
  /** The accounts of other projects that were loaded so far. */
  readonly accountStates?: Map<string, AccountState> | undefined;
}

export interface AccountState {
  /** The account's project is disabled or deleted. */
  readonly isDisabled: boolean;
  /** The account is outside the default domain, so names in its ACLs never match. */
  readonly isNameless: boolean;
}

export interface AccessRules {
  readonly prefixes: readonly string[];
  /** By reseller prefix: the service token must have one of these roles. */
  readonly serviceRoles: ReadonlyMap<string, ReadonlySet<string>>;
  readonly operators: ReadonlySet<string>;
  readonly readers: ReadonlySet<string>;
  readonly systemReaders: ReadonlySet<string>;
  readonly resellers: ReadonlySet<string>;
  readonly namesInAcls: boolean;
  readonly projectsInAcls: boolean;
}

export function accessRules(settings: SwiftSettings): AccessRules {
  const serviceRoles = new Map<string, Set<string>>();
  for (const { prefix, role } of settings.serviceRoles) {
    const roles = serviceRoles.get(`${prefix}_`) ?? new Set();
    serviceRoles.set(`${prefix}_`, roles.add(role));
  }
  return {
    prefixes: settings.resellerPrefixes.map((prefix) => `${prefix}_`),
    serviceRoles,
    operators: new Set(settings.operatorRoles),
    readers: new Set(settings.readerRoles),
    systemReaders: new Set(settings.systemReaderRoles),
    resellers: new Set(settings.resellerRoles),
    namesInAcls: settings.namesInAcls,
    projectsInAcls: settings.projectsInAcls,
  };
}

/** S3 has Swift's roles and ACLs, but one account for each project. */
export function s3AccessRules(settings: SwiftSettings): AccessRules {
  return { ...accessRules(settings), prefixes: [accountOf('')] };
}

let defaultRules: AccessRules | undefined;

export function rulesOf(caller: Caller): AccessRules {
  defaultRules ??= accessRules(defaultsOf(swiftSettings));
  return caller.rules ?? defaultRules;
}

export const isAccountDisabled = ({ accountStates }: Caller, account: string): boolean =>
  accountStates?.get(account)?.isDisabled === true;

const heldRole = (identity: Identity | undefined, roles: ReadonlySet<string>) =>
  identity?.roles.find((role) => roles.has(role.toLowerCase()));

function resellerRole(caller: Caller): string | undefined {
  const { identity, grant } = caller;
  if (grant !== undefined) return undefined;
  return identity?.reseller === true ? 'admin' : heldRole(identity, rulesOf(caller).resellers);
}

export const isReseller = (caller: Caller): boolean => resellerRole(caller) !== undefined;

/** The reseller prefix under which the account belongs to the caller's project. */
export function ownPrefix(caller: Caller, account: string): string | undefined {
  const { projectId } = caller.identity ?? {};
  if (projectId === undefined || !account.endsWith(projectId)) return undefined;
  return rulesOf(caller).prefixes.find((prefix) => account === prefix + projectId);
}

export function projectOf(caller: Caller, account: string): string | undefined {
  const prefix = rulesOf(caller).prefixes.find((each) => account.startsWith(each));
  return prefix === undefined ? undefined : account.slice(prefix.length);
}

export function isOwnAccount(caller: Caller, account: string): boolean {
  return ownPrefix(caller, account) !== undefined;
}

function operatorRole(caller: Caller, account: string): string | undefined {
  const prefix = ownPrefix(caller, account);
  if (prefix === undefined) return undefined;
  const { serviceRoles, operators } = rulesOf(caller);
  const service = serviceRoles.get(prefix);
  if (service !== undefined && heldRole(caller.service, service) === undefined) return undefined;
  return heldRole(caller.identity, operators);
}

function readerRole(caller: Caller, account: string): string | undefined {
  const { systemReaders, serviceRoles, readers } = rulesOf(caller);
  const prefix = ownPrefix(caller, account);
  const isOwn = prefix !== undefined && !serviceRoles.has(prefix);
  const own = isOwn ? heldRole(caller.identity, readers) : undefined;
  return own ?? heldRole(caller.identity, systemReaders);
}

/** The caller's role in the account, or its right in the account ACL, that includes the action. */
export function findRole(caller: Caller, account: string, action: Action): Reason | undefined {
  const right = caller.rights?.get(account);
  return (
    ifIncluded('project owner', operatorRole(caller, account), action) ??
    ifIncluded('cloud administrator', resellerRole(caller), action) ??
    ifIncluded('project reader', readerRole(caller, account), action) ??
    (right && ifIncluded(`account ACL ${right}`, right, action))
  );
}

const ifIncluded = (set: ActionSet, entry: string | undefined, action: Action) =>
  entry !== undefined && includes(set, action) ? ({ by: 'table', set, entry } as const) : undefined;

/** Whether the caller has one of the roles that can change all of the account's access rules. */
export function isOwner(caller: Caller, account: string): boolean {
  if (caller.identity === undefined || caller.grant !== undefined) return false;
  return (
    isReseller(caller) ||
    operatorRole(caller, account) !== undefined ||
    caller.rights?.get(account) === 'admin'
  );
}

export type AccountRight = 'admin' | 'read-write' | 'read-only';
