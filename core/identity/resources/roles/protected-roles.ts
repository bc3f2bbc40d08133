/**
 * Changing a user's password or a group's members would give a domain manager the roles of that
 * user or group. So a manager may change only the users and groups whose every role the manager
 * could have granted itself: an ordinary role, in its own domain. Roles come from assignments,
 * groups, trusts and identity providers.
 */

import { isDeepStrictEqual } from 'node:util';
import type { PolicyTarget } from '#core/api';
import { findRow, findRows } from '#core/state';
import type { Request } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { assignmentsOfUser, expandImplied } from '../../rules/roles.ts';
import { roleIdsOf } from '../../rules/trusts.ts';
import type { AssignmentRow, GroupRow, ProjectRow, UserRow } from '../../tables.ts';

const grantable: ReadonlySet<string> = new Set(['manager', 'member', 'reader']);
/**
 * These roles allow no more than `member`. A setting or a policy may give any other role the whole
 * cloud.
 */
const ordinary: ReadonlySet<string> = new Set([
  '_member_',
  'creator',
  'heat_stack_user',
  'load-balancer_member',
  'load-balancer_observer',
  'swiftoperator',
]);

type Grant = Pick<AssignmentRow, 'target_type' | 'target_id' | 'role_id'>;

async function areAbove(db: Db, domainId: string, grants: readonly Grant[]): Promise<boolean> {
  const targetIds = grants.map((row) => row.target_id);
  const targets = await factsIn(db).find('project', targetIds);
  return targets.some((row) => (row.domain_id ?? row.id) !== domainId) || arePrivileged(db, grants);
}

async function arePrivileged(db: Db, grants: readonly Grant[]): Promise<boolean> {
  if (grants.some((row) => row.target_type === 'system')) return true;
  const roles = await expandImplied(factsIn(db), [...new Set(grants.map((row) => row.role_id))]);
  const grantableIds = roles.filter(({ name }) => grantable.has(name)).map(({ id }) => id);
  const within = await expandImplied(factsIn(db), grantableIds);
  return roles.some(({ id, name }) => !ordinary.has(name) && !within.some((one) => one.id === id));
}

/** A provider's mapping may grant any role at a login, which also recreates a deleted user. */
async function isLinked(db: Db, id: string): Promise<boolean> {
  return (await findRow(db, 'identity_federated_user', { user_id: id }, ['user_id'])) !== undefined;
}

async function isUserAbove({ db, clock }: IdentityCore, user: UserRow): Promise<boolean> {
  const grants: Grant[] = [];
  const actsAs = new Set([user.id]);
  // The loop also visits the trustors that it adds, each once.
  for (const id of actsAs) {
    const actor = await findRow(db, 'identity_user', { id }, ['domain_id']);
    if (actor?.domain_id !== user.domain_id || (await isLinked(db, id))) return true;
    grants.push(...(await assignmentsOfUser(factsIn(db), id)));
    for (const trust of await findRows(db, 'identity_trust', { trustee_user_id: id })) {
      if ((trust.expires_at_us ?? Infinity) <= clock.earliestUs() || trust.remaining_uses === 0)
        continue;
      if (trust.impersonation === 1) actsAs.add(trust.trustor_user_id);
      if (trust.project_id === null) continue;
      for (const role_id of roleIdsOf(trust))
        grants.push({ target_type: 'project', target_id: trust.project_id, role_id });
    }
  }
  return areAbove(db, user.domain_id, grants);
}

/** Ending a user's access gains a manager nothing, so no stranger's trust may prevent that. */
export async function userTarget(
  core: IdentityCore,
  row: UserRow | undefined,
  { method, body }: Request,
): Promise<PolicyTarget> {
  if (row === undefined) return { target: {} };
  const above =
    method === 'DELETE' || isDeepStrictEqual(body, { user: { enabled: false } })
      ? (await isLinked(core.db, row.id)) ||
        (await arePrivileged(core.db, await assignmentsOfUser(factsIn(core.db), row.id)))
      : await isUserAbove(core, row);
  return { target: { user: { id: row.id, domain_id: row.domain_id, above_managers: above } } };
}

export async function groupTarget(db: Db, row: GroupRow | undefined) {
  if (row === undefined) return { target: {} };
  const assignments = await findRows(db, 'identity_assignment', {
    actor_type: 'group',
    actor_id: row.id,
  });
  const above = await areAbove(db, row.domain_id, assignments);
  return { target: { group: { id: row.id, domain_id: row.domain_id, above_managers: above } } };
}

/** Whether removing the project would revoke a protected role. */
export async function revokesProtectedRoles(db: Db, row: ProjectRow): Promise<boolean> {
  const assignments = await findRows(db, 'identity_assignment', {
    target_type: 'project',
    target_id: row.id,
  });
  return arePrivileged(db, assignments);
}
