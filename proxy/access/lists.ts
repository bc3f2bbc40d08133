/**
 * Who may do what by roles and lists, whichever dialect asks: a project's operators own its accounts, its readers may look, an administrator of the cloud may act on
 * any; everyone else needs a grant in the account's or the container's list.
 */
import type { Container } from '#objects';
import { type Caller, hasRole, isOwner, ownPrefix, rulesOf } from './caller.ts';
import { isPublicEntry, isReferrerAllowed, namesCaller } from './entries.ts';

/**
 * `object`: read an object; `listing`: see a container; `write`: change objects; `container`: make, change and delete containers;
 * `look`: see the account; `owner`: change it.
 */
export type Need = 'object' | 'listing' | 'write' | 'container' | 'look' | 'owner';

export const readAclField = 'read-acl';
export const writeAclField = 'write-acl';

export interface Asked {
  readonly account: string;
  readonly container: Container | undefined;
  readonly need: Need;
  /** The container's settings of S3 may say that lists open it to nobody who just comes. */
  readonly ignoresPublicEntries: () => boolean;
}

const reads: ReadonlySet<Need> = new Set(['object', 'listing', 'look']);

export function mayByLists(caller: Caller, request: Asked): boolean {
  const { account, container, need } = request;
  const { grant } = caller;
  if (grant !== undefined)
    return (
      grant.account === account &&
      (grant.container === undefined || grant.container === container?.name)
    );
  return (
    isOwner(caller, account) ||
    (reads.has(need) && isReader(caller, account)) ||
    hasAccountRight(caller, account, need) ||
    (container !== undefined && isGranted(caller, container, request))
  );
}

function isReader(caller: Caller, account: string): boolean {
  if (hasRole(caller.identity, rulesOf(caller).systemReaders)) return true;
  const prefix = ownPrefix(caller, account);
  if (prefix === undefined || rulesOf(caller).serviceRoles.has(prefix)) return false;
  return hasRole(caller.identity, rulesOf(caller).readers);
}

function hasAccountRight(caller: Caller, account: string, need: Need): boolean {
  const right = caller.rights?.get(account);
  if (right === 'read-only') return reads.has(need);
  return right === 'read-write' && need !== 'owner';
}

function isGranted(
  caller: Caller,
  container: Container,
  { need, ignoresPublicEntries }: Asked,
): boolean {
  if (need !== 'object' && need !== 'listing' && need !== 'write') return false;
  if (caller.syncKey !== undefined && caller.syncKey === container.system['sync-key']) return true;
  const acl = container.system[need === 'write' ? writeAclField : readAclField];
  if (acl === undefined || acl === '') return false;
  const all = acl.split(',');
  const entries = ignoresPublicEntries() ? all.filter((entry) => !isPublicEntry(entry)) : all;
  if (entries.some((entry) => namesCaller(caller, entry, container.account))) return true;
  if (need === 'write' || !isReferrerAllowed(caller.referer, entries)) return false;
  return need === 'object' || entries.includes('.rlistings');
}
