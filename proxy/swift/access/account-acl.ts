/** Validates and evaluates account ACLs (`X-Account-Access-Control`). */

import type { Account } from '#objects';
import { loadAccountState } from '../../access/account-state.ts';
import {
  type AccountRight,
  type Caller,
  isOwnAccount,
  isOwner,
  projectOf,
  rulesOf,
} from '../../access/caller.ts';
import { accountAclField, aclName, namesAreDefault } from '../../access/entries.ts';
import { holdersIn, isHolder } from '../../access/names/holders.ts';
import { repeatedKey } from '../../repeated-key.ts';
import { refusal } from '../refusal.ts';
import type { SwiftServices } from '../swift-request.ts';
import { jsonAscii, jsonText } from '../text.ts';

export const accountRights: readonly AccountRight[] = ['admin', 'read-write', 'read-only'];

type Acl = Readonly<Partial<Record<AccountRight, readonly string[]>>>;

/** Returns the stored form; empty for an ACL that grants nothing. */
export function cleanAccountAcl(text: string): string {
  const problem = (what: string) =>
    refusal('bad-request', `X-Account-Access-Control invalid: ${what}\n\nInput: ${text}\n`, {
      'Content-Type': 'text/plain; charset=UTF-8',
    });
  const parsed = text === '' ? {} : parseObject(text);
  if (parsed === undefined) throw problem(`Syntax error in input (${jsonText(text)})`);
  const repeated = repeatedKey(text);
  if (repeated !== undefined) throw problem(`Key ${jsonText(repeated)} appears twice`);
  for (const name of Object.keys(parsed))
    if (!accountRights.some((right) => right === name))
      throw problem(`Key ${jsonText(name)} not recognized`);
  for (const right of accountRights) {
    const grantees = parsed[right];
    if (grantees === undefined) continue;
    if (!Array.isArray(grantees)) throw problem(`Value for key ${jsonText(right)} must be a list`);
    if (grantees.some((grantee) => typeof grantee !== 'string'))
      throw problem(`Elements of ${jsonText(right)} list must be strings`);
  }
  const entries = Object.entries(parsed).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.length === 0 ? '' : jsonAscii(Object.fromEntries(entries));
}

function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    const parsed: unknown = JSON.parse(text);
    const isObject = typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed);
    return isObject ? { ...parsed } : undefined;
  } catch {
    return undefined;
  }
}

export function readAccountAcl(account: Account): Acl {
  const text = account.system[accountAclField];
  const parsed = text === undefined ? undefined : parseObject(text);
  const acl: Partial<Record<AccountRight, readonly string[]>> = {};
  for (const right of accountRights) {
    const grantees = parsed?.[right];
    if (Array.isArray(grantees)) acl[right] = grantees.map(String);
  }
  return acl;
}

function rightOf(caller: Caller, account: string, stored: Account): AccountRight | undefined {
  const { identity } = caller;
  if (identity === undefined) return undefined;
  const names = [`${identity.projectId}:${identity.userId}`, `${identity.projectId}:*`];
  const named = namesAreDefault(caller) && caller.accountStates?.get(account)?.isNameless !== true;
  const [project, user] = [aclName(caller, 'project'), aclName(caller, 'user')];
  const { namesInAcls, projectsInAcls } = rulesOf(caller);
  const holders = holdersIn(stored.system, accountAclField);
  if (
    namesInAcls &&
    named &&
    project !== undefined &&
    isHolder(holders, project, identity.projectId)
  ) {
    if (projectsInAcls) names.push(project);
    if (user !== undefined && isHolder(holders, `${project}:${user}`, identity.userId))
      names.push(`${project}:${user}`);
  }
  const acl = readAccountAcl(stored);
  const holds = (grantees: readonly string[] = []) =>
    grantees.some((grantee) => names.includes(grantee));
  return accountRights.find((right) => holds(acl[right]));
}

type RightServices = Pick<SwiftServices, 'authenticator'> & {
  readonly objects: Pick<SwiftServices['objects'], 'accounts'>;
};

/** Loads the account's state, and a non-owner's right from its ACL, once per request. */
export async function loadAccountRight(
  caller: Caller,
  account: string,
  services: RightServices,
): Promise<void> {
  await loadAccountState(caller, account, services.authenticator);
  if (caller.identity === undefined || caller.grant !== undefined) return;
  if (caller.rights === undefined || caller.rights.has(account)) return;
  if (isOwner(caller, account)) return;
  const found = await services.objects.accounts.get(account);
  caller.rights.set(account, rightOf(caller, account, found));
}

/** The domain of the account's project, if it is known. */
export async function domainOf(
  caller: Caller,
  account: string,
  { authenticator }: Pick<SwiftServices, 'authenticator'>,
): Promise<string | undefined> {
  if (isOwnAccount(caller, account)) return caller.identity?.domainId;
  const id = projectOf(caller, account);
  return id === undefined ? undefined : (await authenticator.findOwner?.({ id }))?.domainId;
}
