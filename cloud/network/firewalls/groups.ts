/** Firewall groups: an ingress and an egress policy, applied to routers, servers and VIPs. */
import { endUsage, setUsage } from '#core/usage';
import type { Actor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import { mutable, readOnly } from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import { notFound } from '../model/not-found.ts';
import { flag, listOf, orNull, uuid } from '../model/readers.ts';
import type { Resource, View } from '../model/resource.ts';
import { plainView } from '../model/views.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import { checkComplexity } from './complexity.ts';
import { defaultName, ensureDefaultFirewall } from './default-group.ts';
import { type FirewallGroup, isEnforced, policiesOf } from './documents.ts';
import { checkReferences, commonAttributes, firewallResource, refuseUsed } from './references.ts';

const portsMax = 256;

const attributes = {
  ...commonAttributes,
  admin_state_up: mutable(flag, true),
  ingress_firewall_policy_id: mutable(orNull(uuid), null),
  egress_firewall_policy_id: mutable(orNull(uuid), null),
  ports: mutable(listOf(uuid, portsMax), [], { sort: false }),
  status: readOnly(),
  status_reason: readOnly(),
};

const reservedName = (): Error =>
  fail(
    'firewall-group-default-already-exists',
    `The name '${defaultName}' is reserved for the default firewall group. Choose another.`,
  );

export function firewallGroups(core: NetworkCore): Resource<'firewall_group'> {
  return {
    ...firewallResource('firewall_group', 'firewall_groups'),
    attributes,
    beforeList: (actor) => ensureDefaultFirewall(core, actor.projectId),
    views: async (_db, groups) =>
      groups.map((one) => ({ ...plainView(attributes, one), ...statusOf(core, one) })),
    create: async (tx, values, { actor }) => {
      if (values.name === defaultName) throw reservedName();
      return admit(core, tx, await insertCounted(core, tx, 'firewall_group', values), actor);
    },
    update: async (tx, before, values, { actor }) => {
      const group = await core.update(tx, 'firewall_group', before, values);
      if (group.name !== before.name && group.name === defaultName) throw reservedName();
      if (group.name !== before.name && before.name === defaultName)
        throw fail(
          'firewall-group-cannot-update-default',
          'The default firewall group cannot be renamed.',
        );
      await refuseUsed(core, tx, ['firewall_group', group], 'update');
      return admit(core, tx, group, actor);
    },
    remove: async (tx, group, { actor }) => {
      if (group.name === defaultName && !actor.isAdmin)
        throw fail(
          'firewall-group-cannot-remove-default',
          'Only an administrator can delete the default firewall group.',
        );
      if (isEnforced(group) && group.admin_state_up)
        throw fail(
          'firewall-group-in-use',
          `Firewall group ${group.id} is still active. Remove its ports first.`,
        );
      await refuseUsed(core, tx, ['firewall_group', group], 'delete');
      await recordUsage(core, tx, { ...group, ports: [] });
      await core.remove(tx, group);
    },
  };
}

function statusOf({ observed }: NetworkCore, group: FirewallGroup): View {
  if (!isEnforced(group)) return { status: 'INACTIVE', status_reason: null };
  const refusal = observed.refusalOf('firewall_group', group.id);
  if (refusal !== undefined) return { status: 'ERROR', status_reason: refusal };
  return { status: group.admin_state_up ? 'ACTIVE' : 'DOWN', status_reason: null };
}

async function admit(
  core: NetworkCore,
  tx: Tx,
  group: FirewallGroup,
  actor: Actor,
): Promise<FirewallGroup> {
  const ids = policiesOf(group);
  await checkReferences(core, tx, { user: group, kind: 'firewall_policy', ids, actor });
  await checkPorts(core, tx, group, actor);
  for (const policy of group.ports.length === 0
    ? []
    : await core.list(tx, 'firewall_policy', { ids }))
    await checkComplexity(core, tx, policy);
  await recordUsage(core, tx, group);
  return group;
}

async function checkPorts(
  core: NetworkCore,
  tx: Tx,
  group: FirewallGroup,
  actor: Actor,
): Promise<void> {
  const holders = await core.list(tx, 'firewall_group', { by: { uses: group.ports } });
  for (const id of group.ports) {
    const port = await core.get(tx, 'port', id);
    // A gateway port has no project of its own.
    const router = isRouterPort(port) ? await core.find(tx, 'router', port.device_id) : undefined;
    if ((router ?? port).project_id !== group.project_id)
      throw actor.isAdmin
        ? fail(
            'firewall-group-port-invalid-project',
            `Port ${id} does not belong to the firewall group's project.`,
          )
        : notFound('port', id);
    if (router === undefined && port.device_owner.startsWith('network:'))
      throw fail(
        'firewall-group-port-invalid',
        `Port ${id} belongs to a network service. Use the port of a router, a server or a VIP.`,
      );
    const holder = holders.find((one) => one.id !== group.id && one.ports.includes(id));
    if (holder !== undefined)
      throw fail(
        'firewall-group-port-in-use',
        `Port ${id} is already associated with firewall group ${holder.id}. Remove it there first.`,
      );
  }
}

/** A group is charged while it filters. */
async function recordUsage(core: NetworkCore, tx: Tx, group: FirewallGroup): Promise<void> {
  const used = { kind: 'firewall', id: group.id, projectId: group.project_id } as const;
  if (isEnforced(group)) await setUsage(tx, used, { ports: group.ports.length }, core.nowUs());
  else await endUsage(tx, used, core.nowUs());
}

export async function removeFirewallPort(core: NetworkCore, tx: Tx, portId: string): Promise<void> {
  for (const group of await core.list(tx, 'firewall_group', { by: { uses: portId } })) {
    const ports = group.ports.filter((id) => id !== portId);
    await recordUsage(core, tx, await core.update(tx, 'firewall_group', group, { ports }));
  }
}
