/** Computes effective roles from direct, group, inherited and implied assignments. */
import { type Fact, type Facts, findFact } from '../facts/facts.ts';

export interface RoleRef {
  readonly id: string;
  readonly name: string;
}

export type RoleTarget =
  | { readonly type: 'project'; readonly id: string }
  | { readonly type: 'domain'; readonly id: string }
  | { readonly type: 'system' };

/** Groups in addition to permanent memberships, from a token or a mapping. */
export interface EffectiveRoleOptions {
  readonly groupIds?: readonly string[];
  readonly nowUs?: number;
  /** Includes domain-specific roles, which only imply other roles and appear in no token. */
  readonly withDomainRoles?: boolean;
}

/** Includes implied roles, sorted by name. */
export async function effectiveRoles(
  facts: Facts,
  userId: string,
  target: RoleTarget,
  also: EffectiveRoleOptions,
): Promise<RoleRef[]> {
  const lineage = target.type === 'project' ? await lineageIn(facts, target.id) : [];
  const assignments = await assignmentsOfUser(facts, userId, also);
  const direct = assignments
    .filter((row) => applies(row, target, lineage))
    .map((row) => row.role_id);
  return expandImplied(facts, direct, also.withDomainRoles);
}

export async function assignmentsOfUser(
  facts: Facts,
  userId: string,
  also: EffectiveRoleOptions = {},
): Promise<Fact<'assignment'>[]> {
  const permanent = await facts.find('membership', [userId]);
  const expiring = (await facts.find('expiring_membership', [userId])).filter(
    (row) => row.expires_at_us > (also.nowUs ?? 0),
  );
  const groups = new Set([...permanent, ...expiring].map((row) => row.group_id));
  for (const id of also.groupIds ?? []) groups.add(id);
  const rows = await facts.find('assignment', [userId, ...groups]);
  return rows.filter((row) =>
    row.actor_type === 'user' ? row.actor_id === userId : groups.has(row.actor_id),
  );
}

/** Nearest first, ending with the domain. Excludes the project itself. */
export async function ancestorsOf<Row extends Fact<'project'>>(
  find: (id: string) => Promise<Row | undefined>,
  projectId: string,
): Promise<Row[]> {
  const lineage: Row[] = [];
  let at = await find(projectId);
  // Depth is limited at creation; this bound guards against a cycle in a damaged table.
  while (at !== undefined && lineage.length < 32) {
    const upId: string | null = at.parent_id ?? at.domain_id;
    at = upId === null ? undefined : await find(upId);
    if (at !== undefined) lineage.push(at);
  }
  return lineage;
}

export const lineageIn = (facts: Facts, projectId: string): Promise<Fact<'project'>[]> =>
  ancestorsOf((id) => findFact(facts, 'project', id), projectId);

function applies(
  row: Fact<'assignment'>,
  target: RoleTarget,
  lineage: readonly Fact<'project'>[],
): boolean {
  const inherited = row.inherited === 1;
  if (target.type === 'system') return row.target_type === 'system' && !inherited;
  if (!inherited) return row.target_type === target.type && row.target_id === target.id;
  return lineage.some(
    (ancestor) =>
      ancestor.id === row.target_id &&
      row.target_type === (ancestor.is_domain === 1 ? 'domain' : 'project'),
  );
}

/**
 * The transitive closure. Domain-specific roles only imply other roles, and no token carries them.
 */
export async function expandImplied(
  facts: Facts,
  roleIds: readonly string[],
  withDomainRoles = false,
): Promise<RoleRef[]> {
  const held = new Set(roleIds);
  for (let level = [...held]; level.length > 0;) {
    const implications = await facts.find('implied_role', level);
    level = implications.map((row) => row.implied_role_id).filter((id) => !held.has(id));
    for (const id of level) held.add(id);
  }
  return (await facts.find('role', [...held]))
    .filter((role) => withDomainRoles || role.domain_id === '')
    .map(({ id, name }) => ({ id, name }))
    .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
}
