/** Access to other projects' objects through RBAC policies. */
import type { Actor } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import type { Db } from './store.ts';

export type RbacAction = 'access_as_shared' | 'access_as_external';

/** Object ID → the RBAC actions granted to the caller's project or to all projects. */
export async function sharedWith(
  core: NetworkCore,
  db: Db,
  objectType: string,
  projectId: string | undefined,
): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const targets = [`${objectType} *`];
  if (projectId !== undefined) targets.push(`${objectType} ${projectId}`);
  const policies = await core.list(db, 'rbac_policy', { by: { target: targets } });
  const grants = new Map<string, Set<string>>();
  for (const policy of policies) {
    const actions = grants.get(policy.object_id) ?? new Set<string>();
    grants.set(policy.object_id, actions.add(policy.action));
  }
  return grants;
}

export async function mayUse(
  core: NetworkCore,
  db: Db,
  object: { readonly id: string; readonly project_id: string },
  objectType: string,
  actor: Actor,
): Promise<boolean> {
  if (actor.isAdmin || object.project_id === actor.projectId) return true;
  const shared = await sharedWith(core, db, objectType, actor.projectId);
  return shared.has(object.id);
}
