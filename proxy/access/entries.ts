/** What the entries of a container's lists (`X-Container-Read`, `X-Container-Write`) say of a caller. */
import { decodePercent, toHeader } from '../swift/text.ts';
import { type Caller, isOwnAccount, isOwner, rulesOf } from './caller.ts';

/**
 * `project:user` (ids; or names of the default domain; `*` for any), a role's name, an account for those who own it, or (as TempAuth
 * has it) the name of a project for all its users.
 */
export function namesCaller(caller: Caller, entry: string, account: string): boolean {
  const { identity } = caller;
  if (identity === undefined || entry.startsWith('.')) return false;
  const grant = decodePercent(toHeader(entry)) ?? entry;
  const cut = grant.indexOf(':');
  if (cut < 0) {
    if (isOwnAccount(caller, grant)) return isOwner(caller, grant);
    if (isOwnProject(caller, grant) && namesCount(caller, account)) return true;
    const role = grant.toLowerCase();
    return identity.roles.some((held) => held.toLowerCase() === role);
  }
  const [project, user] = [grant.slice(0, cut), grant.slice(cut + 1)];
  // Tenants choose the names of IAM users and role sessions, so those count only with the project's ID.
  const isUnique = identity.policies === undefined || project === identity.projectId;
  const named = isUnique && rulesOf(caller).namesInAcls && namesCount(caller, account);
  const projects = ['*', identity.projectId, ...(named ? [aclName(caller, 'project')] : [])];
  const users = ['*', identity.userId, ...(named ? [aclName(caller, 'user')] : [])];
  return projects.includes(project) && users.includes(user);
}

/** The name by which ACLs can refer to the caller's user or project. */
export function aclName({ identity }: Caller, kind: 'user' | 'project'): string | undefined {
  if (identity?.ambiguousNames?.includes(kind)) return undefined;
  return kind === 'user' ? identity?.userName : identity?.projectName;
}

/** Whether names say who the caller is: all of user, project and account are of the default domain. */
function namesCount(caller: Caller, account: string): boolean {
  return namesAreDefault(caller) && caller.namelessAccounts?.has(account) !== true;
}

const defaultDomain = 'default';

/** Whether the caller's own names are of the default domain. */
export function namesAreDefault({ identity }: Caller): boolean {
  const { domainId = defaultDomain, userDomainId = defaultDomain } = identity ?? {};
  return domainId === defaultDomain && userDomainId === defaultDomain;
}

/** A project's name, which must not be that of a role that ACLs are likely to mean. */
function isOwnProject(caller: Caller, entry: string): boolean {
  const rules = rulesOf(caller);
  if (!rules.projectsInAcls || aclName(caller, 'project') !== entry) return false;
  const role = entry.toLowerCase();
  return ![rules.operators, rules.readers, rules.resellers].some((roles) => roles.has(role));
}

/** Lets in whoever comes: by a web page's address, which anybody may claim, or everybody who has a token. */
export function isPublicEntry(entry: string): boolean {
  return entry === '*:*' || (entry.startsWith('.r:') && !entry.startsWith('.r:-'));
}

export function isReferrerAllowed(
  referer: string | undefined,
  entries: readonly string[],
): boolean {
  let host = 'unknown';
  if (referer !== undefined && URL.canParse(referer)) host = new URL(referer).hostname || host;
  let allowed = false;
  for (const entry of entries) {
    if (!entry.startsWith('.r:')) continue;
    const rule = entry.slice(3);
    const denies = rule.startsWith('-');
    const pattern = denies ? rule.slice(1) : rule;
    const matches =
      pattern === '*' || pattern === host || (pattern.startsWith('.') && host.endsWith(pattern));
    // The last rule that matches decides.
    if (matches) allowed = !denies;
  }
  return allowed;
}
