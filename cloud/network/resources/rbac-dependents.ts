/** Prevents the removal of an RBAC policy while another project's resources depend on it. */
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { Kind, RbacPolicy } from '../model/documents.ts';

/** Object type and action → the kinds and indexes of its dependents. */
const uses: Readonly<Record<string, readonly (readonly [Kind, string])[]>> = {
  'network access_as_shared': [['port', 'network_id']],
  'network access_as_external': [
    ['router', 'gateway_network'],
    ['floatingip', 'floating_network_id'],
  ],
  'qos_policy access_as_shared': [
    ['network', 'qos_policy_id'],
    ['port', 'qos_policy_id'],
    ['router', 'qos_policy_id'],
    ['floatingip', 'qos_policy_id'],
  ],
  'subnetpool access_as_shared': [['subnet', 'subnetpool_id']],
  'address_scope access_as_shared': [['subnetpool', 'address_scope_id']],
  'security_group access_as_shared': [['port', 'security_group']],
  'address_group access_as_shared': [['security_group_rule', 'remote_address_group_id']],
};

/** Fails if a project would lose access that it uses. `next` is the policy's new target. */
export async function checkRbacUnused(
  core: NetworkCore,
  tx: Tx,
  policy: RbacPolicy,
  owner: string,
  next?: string,
): Promise<void> {
  const { object_id: id, object_type: type, action } = policy;
  const others = (await core.list(tx, 'rbac_policy', { by: { object_id: id } }))
    .filter((one) => one.id !== policy.id && one.action === action)
    .map((one) => one.target_tenant);
  const targets = next === undefined ? others : [...others, next];
  const covers = (target: string, project: string) => target === '*' || target === project;
  for (const [kind, value] of uses[`${type} ${action}`] ?? [])
    for (const { project_id: project } of await core.list(tx, kind, { by: { [value]: id } }))
      if (
        project !== '' &&
        project !== owner &&
        covers(policy.target_tenant, project) &&
        !targets.some((target) => covers(target, project))
      )
        throw fail(
          'rbac-policy-in-use',
          `RBAC policy on object ${id} cannot be removed because other objects depend on it.`,
        );
}
