/** RBAC policies, which share an object with another project or with all. */

import type { NetworkCore, Tx } from '../core.ts';
import { fail, invalid } from '../failures.ts';
import { type Input, mutable, readOnly, required, standardFields } from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import type { Kind, Network, RbacPolicy } from '../model/documents.ts';
import { name, notEmpty, oneOf, uuid } from '../model/readers.ts';
import { type Resource, standardNames, type WriteContext } from '../model/resource.ts';
import { mayUse } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';
import { checkRbacUnused } from './rbac-dependents.ts';

const kindOf: Readonly<Record<string, Kind>> = {
  network: 'network',
  qos_policy: 'qos_policy',
  security_group: 'security_group',
  address_scope: 'address_scope',
  subnetpool: 'subnetpool',
  address_group: 'address_group',
};

const attributes = {
  ...standardFields(name),
  ...Object.fromEntries(
    ['name', 'description', 'tags', 'created_at', 'updated_at', 'revision_number'].map((absent) => [
      absent,
      { ...readOnly(), hidden: true, filter: false },
    ]),
  ),
  object_type: required(oneOf(Object.keys(kindOf))),
  object_id: required(uuid),
  action: required(oneOf(['access_as_shared', 'access_as_external'])),
  target_tenant: { ...mutable(notEmpty(255), undefined) },
};

export function rbacPolicies(core: NetworkCore): Resource<'rbac_policy'> {
  return {
    ...standardNames('rbac_policy', '/v2.0/rbac-policies'),
    attributes,
    indexed: { object_id: 'object_id' },
    views: async (_, documents) => documents.map((policy) => plainView(attributes, policy)),
    create: (tx, values, change) => createPolicy(core, tx, values, change),
    update: async (tx, before, values) => {
      const object = await core.get(tx, kindOf[before.object_type] ?? 'network', before.object_id);
      const next = String(values.target_tenant ?? before.target_tenant);
      await checkRbacUnused(core, tx, before, object.project_id, next);
      return await core.update(tx, 'rbac_policy', before, values);
    },
    remove: (tx, policy) => removePolicy(core, tx, policy),
  };
}

async function createPolicy(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  { actor }: WriteContext,
): Promise<RbacPolicy> {
  const input = values as unknown as RbacPolicy;
  const kind = kindOf[input.object_type] ?? 'network';
  const object = await core.find(tx, kind, input.object_id);
  const isOwn = actor.isAdmin || object?.project_id === actor.projectId;
  if (object !== undefined && !isOwn && (await mayUse(core, tx, object, kind, actor)))
    throw invalid('Only admins can manipulate policies on objects they do not own.');
  if (object === undefined || !isOwn)
    // Another project's object must be indistinguishable from a missing one.
    throw fail(
      'resource-not-found',
      `The resource could not be found: ${input.object_type} ${input.object_id}`,
    );
  if (input.action === 'access_as_external' && input.object_type !== 'network')
    throw fail(
      'bad-request',
      `Bad rbac_policy request: action 'access_as_external' is not valid for ${input.object_type}.`,
    );
  const others = await core.list(tx, 'rbac_policy', { by: { object_id: input.object_id } });
  if (
    others.some((one) => one.action === input.action && one.target_tenant === input.target_tenant)
  )
    throw fail('duplicate-rbac-policy', 'An RBAC policy already exists with those values.');
  const policy = await insertCounted(core, tx, 'rbac_policy', values);
  await core.touch(tx, kind, object.id);
  if (
    input.action === 'access_as_external' &&
    kind === 'network' &&
    !(object as Network)['router:external']
  )
    await core.update(tx, 'network', object as Network, { 'router:external': true });
  return policy;
}

/** A network stays external while any `access_as_external` policy remains. */
async function removePolicy(core: NetworkCore, tx: Tx, policy: RbacPolicy): Promise<void> {
  const object = await core.find(tx, kindOf[policy.object_type] ?? 'network', policy.object_id);
  if (object !== undefined) await checkRbacUnused(core, tx, policy, object.project_id);
  if (policy.action === 'access_as_external' && object !== undefined) {
    const network = object as Network;
    if (network.is_default && policy.target_tenant === '*')
      throw fail(
        'rbac-policy-in-use',
        `RBAC policy on object ${policy.object_id} cannot be removed because it is the default external network. Unset is_default on the network first.`,
      );
    const rest = await core.list(tx, 'rbac_policy', { by: { object_id: network.id } });
    if (!rest.some((one) => one.action === 'access_as_external' && one.id !== policy.id))
      await core.update(tx, 'network', network, { 'router:external': false });
  }
  await core.remove(tx, policy);
}
