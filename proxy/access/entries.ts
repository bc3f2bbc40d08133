/** Matches a caller against the entries of `X-Container-Read` and `X-Container-Write`. */
import type { Fields } from '#objects';
import { decodePercent, toHeader } from '../swift/text.ts';
import { type Caller, isOwnAccount, isOwner, rulesOf } from './caller.ts';
import { type Holders, isHolder } from './names/holders.ts';

export const readAclField = 'read-acl';
export const writeAclField = 'write-acl';
export const accountAclField = 'access-control';

export const entriesOf = (system: Fields, field: string): string[] =>
  system[field]?.split(',').filter((entry) => entry !== '') ?? [];

export const decodedEntry = (entry: string): string => decodePercent(toHeader(entry)) ?? entry;

/**
 * An entry is `project:user` (IDs, names in the default domain, or `*`), a role in the
 * account's project, an account (for its owners), or a project name (for all its users, as in
 * TempAuth).
 */
export function entryMatchesCaller(
  caller: Caller,
  entry: string,
  account: string,
  holders?: Holders,
): boolean {
  const { identity } = caller;
  if (identity === undefined || entry.startsWith('.')) return false;
  const grant = decodedEntry(entry);
  const cut = grant.indexOf(':');
  if (cut < 0) {
    if (isOwnAccount(caller, grant)) return isOwner(caller, grant);
    const isProject = isOwnProject(caller, grant) && isHolder(holders, grant, identity.projectId);
    if (isProject && namesCount(caller, account)) return true;
    // Every project has the same role names, so a role counts only in the container's own project.
    const role = grant.toLowerCase();
    const isHeld = identity.roles.some((held) => held.toLowerCase() === role);
    return isHeld && isOwnAccount(caller, account);
  }
  const [project, user] = [grant.slice(0, cut), grant.slice(cut + 1)];
  // Tenants choose IAM user and session names, so those match only with the project's ID.
  const isUnique = identity.policies === undefined || project === identity.projectId;
  const named = isUnique && rulesOf(caller).namesInAcls && namesCount(caller, account);
  const matches = (kind: 'user' | 'project', word: string, bound: string, id?: string) =>
    word === '*' ||
    word === id ||
    (named && word === aclName(caller, kind) && isHolder(holders, bound, id));
  return (
    matches('project', project, project, identity.projectId) &&
    matches('user', user, grant, identity.userId)
  );
}

/** The name by which ACLs can refer to the caller's user or project. */
export function aclName({ identity }: Caller, kind: 'user' | 'project'): string | undefined {
  if (identity?.ambiguousNames?.includes(kind)) return undefined;
  const name = kind === 'user' ? identity?.userName : identity?.projectName;
  return name === undefined || looksLikeId(name) ? undefined : name;
}

/** Such a word is never a name, so nobody gains a grant by taking another's ID as a name. */
export const looksLikeId = (word: string): boolean => /^[0-9a-f]{32,64}$/.test(word);

/** Names match only if user, project and account are all in the default domain. */
function namesCount(caller: Caller, account: string): boolean {
  return namesAreDefault(caller) && caller.accountStates?.get(account)?.isNameless !== true;
}

const defaultDomain = 'default';

export function namesAreDefault({ identity }: Caller): boolean {
  const { domainId = defaultDomain, userDomainId = defaultDomain } = identity ?? {};
  return domainId === defaultDomain && userDomainId === defaultDomain;
}

/** Matches a project name, unless the entry more likely means a role of that name. */
function isOwnProject(caller: Caller, entry: string): boolean {
  const rules = rulesOf(caller);
  if (!rules.projectsInAcls || aclName(caller, 'project') !== entry) return false;
  const role = entry.toLowerCase();
  return ![rules.operators, rules.readers, rules.resellers].some((roles) => roles.has(role));
}

/** Whether the entry admits anyone: by `Referer`, which can be forged, or with any token. */
export function isPublicEntry(entry: string): boolean {
  return decodedEntry(entry) === '*:*' || (entry.startsWith('.r:') && !entry.startsWith('.r:-'));
}

/** The entry that admits the referrer. */
export function findReferrerEntry(
  referer: string | undefined,
  entries: readonly string[],
): string | undefined {
  let host = 'unknown';
  if (referer !== undefined && URL.canParse(referer)) host = new URL(referer).hostname || host;
  let admitting: string | undefined;
  for (const entry of entries) {
    if (!entry.startsWith('.r:')) continue;
    const rule = entry.slice(3);
    const denies = rule.startsWith('-');
    const pattern = denies ? rule.slice(1) : rule;
    const matches =
      pattern === '*' || pattern === host || (pattern.startsWith('.') && host.endsWith(pattern));
    // The last rule that matches decides.
    if (matches) admitting = denies ? undefined : entry;
  }
  return admitting;
}
