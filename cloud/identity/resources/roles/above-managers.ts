/**
 * Who stands above the managers of a domain. A manager hands out manager, member and reader; whoever changes the password of a user,
 * or the members of a group, has their roles too. So what holds more is the administrators' matter, wherever it lives.
 */

import type { PolicyTarget } from '#cloud/api';
import { findRows } from '#cloud/state';
import type { Db } from '../../core.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { assignmentsOfUser, expandImplied } from '../../rules/roles.ts';
import type { AssignmentRow, GroupRow, ProjectRow, UserRow } from '../../tables.ts';

const rolesAbove: ReadonlySet<string> = new Set(['admin', 'service']);

async function areAbove(db: Db, assignments: readonly AssignmentRow[]): Promise<boolean> {
  if (assignments.some((row) => row.target_type === 'system')) return true;
  const roles = await expandImplied(factsIn(db), [
    ...new Set(assignments.map((row) => row.role_id)),
  ]);
  return roles.some((role) => rolesAbove.has(role.name));
}

/** What rules see of a user that is changed. */
export async function userTarget(db: Db, row: UserRow | undefined): Promise<PolicyTarget> {
  if (row === undefined) return { target: {} };
  const above = await areAbove(db, await assignmentsOfUser(factsIn(db), row.id));
  return { target: { user: { id: row.id, domain_id: row.domain_id, above_managers: above } } };
}

export async function groupTarget(db: Db, row: GroupRow | undefined) {
  if (row === undefined) return { target: {} };
  const assignments = await findRows(db, 'identity_assignment', {
    actor_type: 'group',
    actor_id: row.id,
  });
  const above = await areAbove(db, assignments);
  return { target: { group: { id: row.id, domain_id: row.domain_id, above_managers: above } } };
}

/** Whether ending a project would take a role from somebody that a manager may not take; a domain is always above its managers. */
export async function endsRolesAbove(db: Db, row: ProjectRow): Promise<boolean> {
  const assignments = await findRows(db, 'identity_assignment', {
    target_type: 'project',
    target_id: row.id,
  });
  return areAbove(db, assignments);
}
