/** Authorization by project roles, reseller admin rights and Swift ACLs, for both APIs. */
import type { Container } from '#objects';
import { type Caller, hasRole, isOwner, ownPrefix, rulesOf } from './caller.ts';
import { entryMatchesCaller, isPublicEntry, isReferrerAllowed } from './entries.ts';

/**
 * `object`: read an object; `listing`: list a container; `write`: change objects; `container`:
 * create, change or delete containers; `look`: read the account; `owner`: change it.
 */
export type RequiredAccess = 'object' | 'listing' | 'write' | 'container' | 'look' | 'owner';

export const readAclField = 'read-acl';
export const writeAclField = 'write-acl';

export interface AclRequest {
  readonly account: string;
  readonly container: Container | undefined;
  readonly need: RequiredAccess;
  /** True if S3's Block Public Access disables the container's public ACL entries. */
  readonly ignoresPublicEntries: () => boolean;
}

const reads: ReadonlySet<RequiredAccess> = new Set(['object', 'listing', 'look']);

export function isAllowedByAcls(caller: Caller, request: AclRequest): boolean {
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

function hasAccountRight(caller: Caller, account: string, need: RequiredAccess): boolean {
  const right = caller.rights?.get(account);
  if (right === 'read-only') return reads.has(need);
  return right === 'read-write' && need !== 'owner';
}

function isGranted(
  caller: Caller,
  container: Container,
  { need, ignoresPublicEntries }: AclRequest,
): boolean {
  if (need !== 'object' && need !== 'listing' && need !== 'write') return false;
  const acl = container.system[need === 'write' ? writeAclField : readAclField];
  if (acl === undefined || acl === '') return false;
  const all = acl.split(',');
  const entries = ignoresPublicEntries() ? all.filter((entry) => !isPublicEntry(entry)) : all;
  if (entries.some((entry) => entryMatchesCaller(caller, entry, container.account))) return true;
  if (need === 'write' || !isReferrerAllowed(caller.referer, entries)) return false;
  return need === 'object' || entries.includes('.rlistings');
}
