/** Who is calling, and what is the caller's own: by the rules of Swift's auth systems a project's operators own its accounts. */
import { defaultsOf } from '#common';
import type { Identity } from '../authenticator.ts';
import type { Exchange } from '../exchange.ts';
import { type SwiftSettings, swiftSettings } from '../swift/settings.ts';

/** A right that no token gives but something in the request itself, such as a signature; it replaces all others. */
export interface Grant {
  readonly account: string;
  /** Absent: all of the account's containers. */
  readonly container?: string;
  /** Of a signature for all names that begin so: folders of a static site are shown below it. */
  readonly prefix?: string;
}

/** What conditions of policies may ask about a request. */
export interface Origin {
  readonly exchange: Pick<Exchange, 'headers' | 'peer' | 'secure'>;
  readonly query: ReadonlyMap<string, string>;
  readonly nowMs: number;
}

/** Who is calling. */
export interface Caller {
  /** Undefined for an anonymous request, and for a token that is not good. */
  readonly identity: Identity | undefined;
  /** Whose token came as `X-Service-Token`: a service that acts for the caller. */
  readonly service?: Identity | undefined;
  readonly referer: string | undefined;
  readonly grant?: Grant;
  /** The key with which another cluster's container sync proved itself. */
  readonly syncKey?: string;
  /** The request's origin, for bucket policies; absent when another service asks about the caller. */
  readonly origin?: Origin;
  /** Absent: the rules that hold unless settings say otherwise. */
  readonly rules?: AccessRules;
  /** What account ACLs give the caller, by account, as far as it was asked for. */
  readonly rights?: Map<string, AccountRight | undefined>;
  /** Accounts, of those asked for, that belong to projects of other domains: names in their ACLs mean nobody. */
  readonly namelessAccounts?: Set<string>;
}

/** The settings of auth, parsed. */
export interface AccessRules {
  readonly prefixes: readonly string[];
  /** Of a prefix: roles of which a service token must bring one. */
  readonly serviceRoles: ReadonlyMap<string, ReadonlySet<string>>;
  readonly operators: ReadonlySet<string>;
  readonly readers: ReadonlySet<string>;
  readonly systemReaders: ReadonlySet<string>;
  readonly resellers: ReadonlySet<string>;
  readonly namesInAcls: boolean;
  readonly projectsInAcls: boolean;
}

function words(text: string): string[] {
  return text.split(/[\s,]+/).filter((word) => word !== '');
}

function rolesOf(text: string): ReadonlySet<string> {
  return new Set(words(text.toLowerCase()));
}

export function accessRules(settings: SwiftSettings): AccessRules {
  const serviceRoles = new Map<string, Set<string>>();
  for (const pair of words(settings.serviceRoles)) {
    const [prefix = '', role = ''] = pair.split('=');
    const roles = serviceRoles.get(`${prefix}_`) ?? new Set();
    serviceRoles.set(`${prefix}_`, roles.add(role.toLowerCase()));
  }
  return {
    prefixes: words(settings.resellerPrefixes).map((prefix) => `${prefix}_`),
    serviceRoles,
    operators: rolesOf(settings.operatorRoles),
    readers: rolesOf(settings.readerRoles),
    systemReaders: rolesOf(settings.systemReaderRoles),
    resellers: rolesOf(settings.resellerRoles),
    namesInAcls: settings.namesInAcls,
    projectsInAcls: settings.projectsInAcls,
  };
}

let defaultRules: AccessRules | undefined;

export function rulesOf(caller: Caller): AccessRules {
  defaultRules ??= accessRules(defaultsOf(swiftSettings));
  return caller.rules ?? defaultRules;
}

export function hasRole(identity: Identity | undefined, roles: ReadonlySet<string>): boolean {
  return identity?.roles.some((role) => roles.has(role.toLowerCase())) ?? false;
}

/** An administrator of the whole cloud. */
export function isReseller(caller: Caller): boolean {
  const { identity, grant } = caller;
  if (identity === undefined || grant !== undefined) return false;
  return identity.reseller || hasRole(identity, rulesOf(caller).resellers);
}

/** The reseller prefix under which the account belongs to the caller's project. */
export function ownPrefix(caller: Caller, account: string): string | undefined {
  const { projectId } = caller.identity ?? {};
  if (projectId === undefined || !account.endsWith(projectId)) return undefined;
  return rulesOf(caller).prefixes.find((prefix) => account === prefix + projectId);
}

/** The project that the account would be of, by its name. */
export function projectOf(caller: Caller, account: string): string | undefined {
  const prefix = rulesOf(caller).prefixes.find((each) => account.startsWith(each));
  return prefix === undefined ? undefined : account.slice(prefix.length);
}

export function isOwnAccount(caller: Caller, account: string): boolean {
  return ownPrefix(caller, account) !== undefined;
}

/** May do everything with the account but delete it, and sees its secrets. */
export function isOwner(caller: Caller, account: string): boolean {
  if (caller.identity === undefined || caller.grant !== undefined) return false;
  if (isReseller(caller)) return true;
  const prefix = ownPrefix(caller, account);
  if (prefix !== undefined && hasRole(caller.identity, rulesOf(caller).operators)) {
    const service = rulesOf(caller).serviceRoles.get(prefix);
    if (service === undefined || hasRole(caller.service, service)) return true;
  }
  return caller.rights?.get(account) === 'admin';
}

export type AccountRight = 'admin' | 'read-write' | 'read-only';
