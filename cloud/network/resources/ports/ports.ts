/** The port resource. */

import { canonicalMac } from '../../addresses/mac.ts';
import { interfaceOwner } from '../../balancing/topology.ts';
import { guardBalancerPort } from '../../balancing/vip-ports.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail } from '../../failures.ts';
import { functionOwner } from '../../functions/interface.ts';
import type { Input } from '../../model/attributes.ts';
import type { AddressPair, DhcpOption, Network, Port } from '../../model/documents.ts';
import {
  type Resource,
  standardNames,
  type View,
  type WriteContext,
} from '../../model/resource.ts';
import { mayUse } from '../../model/sharing.ts';
import { unclaim } from '../../model/store.ts';
import { approvePort } from '../../tenancy/rights.ts';
import { isRouterPort } from '../../tenancy/tenancy.ts';
import { ensureDefaultGroup } from '../default-group.ts';
import { checkQos, checkQosChange } from '../qos-choice.ts';
import { networkTargets, visibleNetwork } from '../subnets.ts';
import { refuseUsedByVpn } from '../vpn/gateways.ts';
import { changeAddresses } from './addressing.ts';
import { portAttributes } from './attributes.ts';
import { allocateMac, insertPort } from './insert-port.ts';
import { disassociated, removePort } from './remove-port.ts';
import { portViews } from './views.ts';

export function ports(core: NetworkCore): Resource<'port'> {
  return {
    ...standardNames('port', '/v2.0/ports'),
    attributes: portAttributes,
    indexed: {
      network_id: 'network_id',
      device_id: 'device_id',
      device_owner: 'device_owner',
      name: 'name',
      mac_address: 'mac_address',
      'binding:host_id': 'binding:host_id',
      security_groups: 'security_group',
    },
    views: (db, documents) => portViews(core, db, documents),
    targets: async (db, documents, actor) => {
      const targets = await networkTargets(core, db, documents, actor);
      return targets.map((target, at) => ({
        ...target,
        network_device: isNetworkDevice(documents[at] ?? {}),
      }));
    },
    derived: (values) => ({ network_device: isNetworkDevice(values) }),
    alsoVisible: async (db, { projectId }) => {
      if (projectId === undefined) return [];
      const own = await core.list(db, 'network', { projectId });
      return [{ by: { network_id: own.map(({ id }) => id) } }];
    },
    normalizers: { mac_address: (value) => canonicalMac(value) ?? value },
    filters: {
      fixed_ips: byFixedIp,
      security_groups: (view, values) => values.some((value) => holds(view.security_groups, value)),
    },
    create: (tx, values, change) => createPort(core, tx, values, change),
    update: (tx, before, values, change) => updatePort(core, tx, before, values, change),
    remove: (tx, port) => deletePort(core, tx, port),
  };
}

const isNetworkDevice = ({ device_owner: owner = '' }: Partial<Port>): boolean =>
  owner.startsWith('network:');

const holds = (list: unknown, value: string) => Array.isArray(list) && list.includes(value);

/** For each key (`ip_address`, `subnet_id`, `ip_address_substr`), one value must match. */
function byFixedIp(view: View, values: readonly string[]): boolean {
  const fixed = (Array.isArray(view.fixed_ips) ? view.fixed_ips : []) as Record<string, string>[];
  const kinds = Map.groupBy(values, (value) => value.split('=', 1)[0] ?? '');
  return [...kinds].every(([kind, requested]) =>
    requested.some((value) => {
      const expected = value.slice(kind.length + 1);
      return fixed.some((one) =>
        kind === 'ip_address_substr' ? one.ip_address?.includes(expected) : one[kind] === expected,
      );
    }),
  );
}

async function createPort(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  change: WriteContext,
): Promise<Port> {
  const input = values as Partial<Port> & Input;
  const network = await visibleNetwork(core, tx, String(input.network_id), change.actor);
  const projectId = String(input.project_id);
  const networkDevice = isNetworkDevice(input);
  const security =
    input.port_security_enabled ?? (networkDevice ? false : network.port_security_enabled);
  const byDefault = input.security_groups === undefined && security && !networkDevice;
  const defaultGroup = await ensureDefaultGroup(core, tx, projectId);
  const groups =
    byDefault && defaultGroup !== undefined ? [defaultGroup] : [...(input.security_groups ?? [])];
  await checkGroups(core, tx, groups, change);
  checkSecurity(security, groups, input.allowed_address_pairs ?? []);
  if (isRouterPort(input)) refuseRouterGroups(groups);
  await checkQos(core, tx, input.qos_policy_id ?? null, change.actor);
  await checkDevice(core, tx, input, change);
  const { mac_address, fixed_ips, device_id, device_owner, network_id, ...rest } = input;
  const created = await insertPort(core, tx, network, {
    project_id: projectId,
    mac_address,
    fixed_ips,
    device_id: device_id ?? '',
    device_owner: device_owner ?? '',
    rest: {
      ...rest,
      'binding:host_id': input['binding:host_id'] ?? '',
      extra_dhcp_opts: (input.extra_dhcp_opts ?? []).filter((one) => one.opt_value != null),
      port_security_enabled: security,
      security_groups: groups,
      ...(change.actor.isAdmin && networkDevice && { approvedByAdmin: true }),
    },
  });
  if (isRouterPort(created)) await approvePort(core, tx, created, change.actor);
  return created;
}

async function checkGroups(
  core: NetworkCore,
  tx: Tx,
  ids: readonly string[],
  { actor }: WriteContext,
): Promise<void> {
  const byId = await core.byId(tx, 'security_group', ids);
  for (const id of ids) {
    const group = byId.get(id);
    if (group === undefined || !(await mayUse(core, tx, group, 'security_group', actor)))
      throw fail('security-group-not-found', `Security group ${id} does not exist`);
  }
}

function refuseRouterGroups(added: readonly string[]): void {
  if (added.length > 0)
    throw fail(
      'bad-request',
      "Bad port request: Security groups do not filter a router's port. Use a firewall group.",
    );
}

function checkSecurity(
  security: boolean,
  groups: readonly string[],
  pairs: readonly AddressPair[],
): void {
  if (!security && groups.length > 0)
    throw fail(
      'port-security-port-has-security-group',
      'Port has security group associated. Cannot disable port security or IP address until security group is removed.',
    );
  if (!security && pairs.length > 0)
    throw fail(
      'address-pair-and-port-security-required',
      'Port Security must be enabled in order to have allowed address pairs on a port.',
    );
}

async function updatePort(
  core: NetworkCore,
  tx: Tx,
  before: Port,
  values: Input,
  change: WriteContext,
): Promise<Port> {
  const input = values as Partial<Port>;
  const network = await core.get(tx, 'network', before.network_id);
  refuseFunctionPort(before);
  await guardBalancerPort(core, tx, before, input);
  checkDeviceChange(before, input);
  if (input.device_id !== undefined || input.device_owner !== undefined)
    await checkDevice(core, tx, { ...before, ...input }, change);
  if (input.security_groups !== undefined)
    await checkGroups(core, tx, input.security_groups, change);
  const updated = { ...before, ...input };
  checkSecurity(
    updated.port_security_enabled,
    updated.security_groups,
    updated.allowed_address_pairs,
  );
  if (isRouterPort(updated))
    refuseRouterGroups(
      updated.security_groups.filter((id) => !before.security_groups.includes(id)),
    );
  if (input.qos_policy_id !== undefined)
    await checkQosChange(core, tx, before.qos_policy_id, input.qos_policy_id, change.actor);
  const mac = await changeMac(core, tx, network, before, input.mac_address);
  const owner = { portId: before.id, mac, deviceOwner: updated.device_owner };
  const fixed =
    input.fixed_ips === undefined
      ? before.fixed_ips
      : await changeAddresses(core, tx, network, owner, before.fixed_ips, input.fixed_ips);
  if (before.device_owner === 'network:router_interface') {
    const ids = before.fixed_ips
      .map(({ subnet_id }) => subnet_id)
      .filter((id) => !fixed.some(({ subnet_id }) => subnet_id === id));
    await refuseUsedByVpn(core, tx, before.device_id, await core.list(tx, 'subnet', { ids }));
  }
  await releaseFloating(
    core,
    tx,
    before,
    fixed.map((one) => one.ip_address),
  );
  const isMoved =
    updated.device_id !== before.device_id ||
    updated.device_owner !== before.device_owner ||
    input.fixed_ips !== undefined;
  const approval =
    isMoved && isRouterPort(updated)
      ? await approvePort(core, tx, { ...updated, fixed_ips: fixed }, change.actor)
      : updated.device_owner !== before.device_owner && {
          approvedByAdmin: (change.actor.isAdmin && isNetworkDevice(updated)) || undefined,
        };
  return await core.update(tx, 'port', before, {
    ...input,
    ...approval,
    ...(updated.dns_name !== before.dns_name && { namedAtUs: core.nowUs() }),
    mac_address: mac,
    fixed_ips: fixed,
    ...(input['binding:host_id'] === undefined
      ? {}
      : { 'binding:host_id': input['binding:host_id'] ?? '' }),
    ...(input.extra_dhcp_opts === undefined
      ? {}
      : { extra_dhcp_opts: joinOptions(before.extra_dhcp_opts, input.extra_dhcp_opts) }),
  });
}

/** Sets the named options, removes those with a null value, and keeps the others. */
function joinOptions(held: readonly DhcpOption[], input: readonly DhcpOption[]): DhcpOption[] {
  const key = (one: DhcpOption) => `${one.opt_name} ${one.ip_version}`;
  const joined = new Map(held.map((one) => [key(one), one]));
  for (const one of input) {
    if (one.opt_value == null) joined.delete(key(one));
    else joined.set(key(one), one);
  }
  return [...joined.values()];
}

/** A `network:` port on a router becomes its interface, so the caller must own the router. */
async function checkDevice(
  core: NetworkCore,
  tx: Tx,
  { device_id: id = '', device_owner: owner = '' }: Partial<Port>,
  { actor }: WriteContext,
): Promise<void> {
  if (actor.isAdmin || id === '' || !owner.startsWith('network:')) return;
  const device = (await core.find(tx, 'router', id)) ?? (await core.find(tx, 'floatingip', id));
  if (device !== undefined && device.project_id !== actor.projectId)
    throw fail(
      'device-id-not-owned-by-tenant',
      `The following device_id ${id.slice(0, 64)} is not owned by your tenant or matches another tenants router.`,
    );
}

function checkDeviceChange(before: Port, input: Partial<Port>): void {
  const owned =
    before.device_owner === interfaceOwner || (isRouterPort(before) && before.project_id === '');
  const changed =
    (input.device_owner !== undefined && input.device_owner !== before.device_owner) ||
    (input.device_id !== undefined && input.device_id !== before.device_id);
  if (owned && changed && before.device_id !== '')
    throw fail(
      'router-port-in-use',
      `The device of port ${before.id} cannot be changed, because the port belongs to a router. Remove it from the router instead.`,
    );
}

async function changeMac(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  before: Port,
  spec: string | undefined,
): Promise<string> {
  if (spec === undefined || spec === before.mac_address) return before.mac_address;
  if (before['binding:host_id'] !== '' && core.observed.isUp(before.id))
    throw fail(
      'port-in-use',
      `Unable to complete operation on port ${before.id} for network ${network.id}. Port already has an attached device ${before.device_id}.`,
    );
  const mac = await allocateMac(core, tx, network, spec, before.id);
  await unclaim(tx, `mac ${network.id}`, before.mac_address, before.id);
  return mac;
}

/** Disassociates the floating IPs of fixed IPs that the port no longer has. */
async function releaseFloating(
  core: NetworkCore,
  tx: Tx,
  port: Port,
  addresses: readonly string[],
): Promise<void> {
  for (const floating of await core.list(tx, 'floatingip', { by: { port_id: port.id } }))
    if (floating.fixed_ip_address !== null && !addresses.includes(floating.fixed_ip_address))
      await core.update(tx, 'floatingip', floating, disassociated);
}

function refuseFunctionPort({ id, name, project_id, device_owner }: Port): void {
  if (device_owner === functionOwner && project_id === '')
    throw fail(
      'service-port-in-use',
      `Port ${id} cannot be changed or deleted via the port API: it belongs to ${name}, and is deleted with it.`,
    );
}

export async function deletePort(core: NetworkCore, tx: Tx, port: Port): Promise<void> {
  refuseFunctionPort(port);
  await guardBalancerPort(core, tx, port);
  const { device_owner: owner, id } = port;
  const reason =
    owner.startsWith('network:router_') || owner === 'network:floatingip'
      ? `has device owner ${owner}`
      : undefined;
  const device =
    owner === 'network:floatingip'
      ? await core.find(tx, 'floatingip', port.device_id)
      : await core.find(tx, 'router', port.device_id);
  if (reason !== undefined && device !== undefined)
    throw fail(
      'service-port-in-use',
      `Port ${id} cannot be deleted directly via the port API: ${reason}.`,
    );
  if (owner === 'network:distributed')
    throw fail(
      'service-port-in-use',
      `Port ${id} cannot be deleted directly via the port API: it serves metadata to its network. It is deleted with the network.`,
    );
  const trunks = await core.list(tx, 'trunk', { by: { port_id: id } });
  if (trunks[0] !== undefined)
    throw fail(
      'port-in-use-as-trunk-parent',
      `Port ${id} is currently a parent port for trunk ${trunks[0].id}.`,
    );
  const parents = await core.list(tx, 'trunk', { by: { sub_port: id } });
  if (parents[0] !== undefined)
    throw fail(
      'port-in-use-as-sub-port',
      `Port ${id} is currently a subport for trunk ${parents[0].id}.`,
    );
  await removePort(core, tx, port);
}
