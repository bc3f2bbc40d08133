/** Ports that hold a balancer's VIP or the source address of its health probes. */

import { invalid } from '#core/api';
import { versionOf } from '../addresses/ip.ts';
import { systemActor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { Network, Port } from '../model/documents.ts';
import { mayUse } from '../model/sharing.ts';
import { claim, claimant } from '../model/store.ts';
import { ensureDefaultGroup } from '../resources/default-group.ts';
import { insertPort } from '../resources/ports/insert-port.ts';
import { removePort } from '../resources/ports/remove-port.ts';
import { findAddressObjection } from '../tenancy/rights.ts';
import { holdsGateway } from '../tenancy/tenancy.ts';
import type { Tenant, Vip, VipRequest } from './interface.ts';
import { containsIp, interfaceOwner, isProbePort, probeOwner } from './topology.ts';

const deviceOf = (balancerId: string) => ({
  device_owner: 'Octavia',
  device_id: `lb-${balancerId}`,
});

export async function usableNetwork(
  core: NetworkCore,
  tx: Tx,
  id: string,
  { projectId, isAdmin }: Tenant,
): Promise<Network | undefined> {
  const network = await core.find(tx, 'network', id);
  const actor = { ...systemActor(projectId), isAdmin };
  return network && (await mayUse(core, tx, network, 'network', actor)) ? network : undefined;
}

export async function claimVip(core: NetworkCore, tx: Tx, request: VipRequest): Promise<Vip> {
  const { portId, subnetId, address } = request;
  const port = await (portId === null ? createPort : adoptPort)(core, tx, request);
  const [fixed] = port.fixed_ips
    .filter((one) => one.subnet_id === (subnetId ?? one.subnet_id))
    .filter((one) => one.ip_address === (address ?? one.ip_address))
    .sort((one, other) => versionOf(one.ip_address) - versionOf(other.ip_address));
  if (fixed === undefined)
    throw invalid(`Port ${port.id} has no such address. Correct vip_address or vip_subnet_id.`);
  const network = await core.get(tx, 'network', port.network_id);
  const by = { subnet_id: fixed.subnet_id, device_owner: interfaceOwner };
  const subnet = await core.get(tx, 'subnet', fixed.subnet_id);
  const isRouted = (await core.list(tx, 'port', { by })).some(
    (one) => one.project_id === request.projectId || holdsGateway(one, [subnet]),
  );
  return {
    networkId: network.id,
    subnetId: fixed.subnet_id,
    portId: port.id,
    address: fixed.ip_address,
    isAdopted: portId !== null,
    isOnProxy:
      network['router:external'] || (network['provider:physical_network'] !== null && !isRouted),
  };
}

async function adoptPort(core: NetworkCore, tx: Tx, request: VipRequest): Promise<Port> {
  const port = await core.find(tx, 'port', request.portId ?? '');
  if (port === undefined || !(request.isAdmin || port.project_id === request.projectId))
    throw invalid(`Port ${request.portId} not found.`);
  const trunks = [
    ...(await core.list(tx, 'trunk', { by: { port_id: port.id } })),
    ...(await core.list(tx, 'trunk', { by: { sub_port: port.id } })),
  ];
  const user = port.device_id || trunks[0]?.id;
  if (user) throw invalid(`Port ${port.id} is already used by device ${user}. Choose a free port.`);
  const groups = (await hasOnlyDefaultGroup(core, tx, port)) && { security_groups: [] };
  return await core.update(tx, 'port', port, { ...deviceOf(request.balancerId), ...groups });
}

/** Every new port gets that group, which would admit no outside client. Octavia removes it too. */
async function hasOnlyDefaultGroup(core: NetworkCore, tx: Tx, port: Port): Promise<boolean> {
  const [id, other] = port.security_groups;
  if (id === undefined || other !== undefined) return false;
  return id === (await ensureDefaultGroup(core, tx, port.project_id));
}

/** Runs once, before the first release that enforces the protections of VIP ports renders them. */
export async function prepareVipPorts(core: NetworkCore): Promise<void> {
  const marker = ['upgraded', 'vip ports'] as const;
  if ((await claimant(core.db, ...marker)) !== undefined) return;
  await core.change(async (tx) => {
    if (!(await claim(tx, ...marker, 'first start'))) return;
    for (const vip of await core.list(tx, 'balancer')) {
      const stored = await core.get(tx, 'port', vip.portId);
      const port =
        vip.isAdopted && (await hasOnlyDefaultGroup(core, tx, stored))
          ? await core.update(tx, 'port', stored, { security_groups: [] })
          : stored;
      if (port.admin_state_up && port.security_groups.length === 0) continue;
      core.log.warn(
        { port: port.id },
        `load balancer ${vip.id} now admits only the clients that its port allows. To admit all: openstack port set --enable --no-security-group ${port.id}`,
      );
    }
  });
}

async function createPort(core: NetworkCore, tx: Tx, request: VipRequest): Promise<Port> {
  const { balancerId, projectId, networkId, subnetId, address } = request;
  const named = await core.find(tx, 'subnet', subnetId ?? '');
  const network = await usableNetwork(core, tx, networkId ?? named?.network_id ?? '', request);
  if (network === undefined && networkId !== null) throw invalid(`Network ${networkId} not found.`);
  if (network === undefined || (subnetId !== null && named?.network_id !== network.id))
    throw invalid(`Subnet ${subnetId} not found.`);
  const all = named ? [named] : await core.list(tx, 'subnet', { by: { network_id: network.id } });
  const [subnet] = all
    .filter((one) => address === null || containsIp(one, address))
    .sort((one, other) => one.ip_version - other.ip_version);
  if (subnet === undefined)
    throw invalid(
      `Network ${network.id} has no subnet for ${address ?? 'the VIP'}. Create one, or choose another.`,
    );
  if (address !== null && !request.isAdmin) {
    const choice = { projectId, address, networkId: network.id };
    const why = await findAddressObjection(core, tx, choice);
    if (why !== undefined)
      throw network['router:external'] ? fail('policy-not-authorized', why) : invalid(why);
  }
  return await insertPort(core, tx, network, {
    ...deviceOf(balancerId),
    project_id: projectId,
    fixed_ips: [{ subnet_id: subnet.id, ...(address !== null && { ip_address: address }) }],
    rest: { name: `octavia-lb-${balancerId}`, port_security_enabled: true },
  });
}

export async function releaseVip(core: NetworkCore, tx: Tx, vip: Vip): Promise<void> {
  const port = await core.find(tx, 'port', vip.portId);
  if (port === undefined) return;
  if (!vip.isAdopted) return await removePort(core, tx, port);
  const isBare = port.port_security_enabled && port.security_groups.length === 0;
  const group = isBare ? await ensureDefaultGroup(core, tx, port.project_id) : undefined;
  const groups = group !== undefined && { security_groups: [group] };
  await core.update(tx, 'port', port, { device_id: '', device_owner: '', ...groups });
}

/** A subnet has one probe port while any balancer probes in it. */
export async function syncProbePort(core: NetworkCore, tx: Tx, subnetId: string): Promise<void> {
  const device = { device_id: subnetId, device_owner: probeOwner };
  const [port] = await core.list(tx, 'port', { projectId: '', by: device });
  const users = await core.list(tx, 'balancer', { by: { probe_subnet: subnetId } });
  if (port !== undefined && users.length === 0) await removePort(core, tx, port);
  if (port !== undefined || users.length === 0) return;
  const subnet = await core.get(tx, 'subnet', subnetId);
  const network = await core.get(tx, 'network', subnet.network_id);
  await insertPort(core, tx, network, {
    ...device,
    project_id: '',
    fixed_ips: [{ subnet_id: subnetId }],
  });
}

const fixedAttributes = [
  'fixed_ips',
  'mac_address',
  'device_id',
  'device_owner',
  'binding:host_id',
];

/** Rejects a port update, or without `changes` a deletion, that would break a balancer. */
export async function guardBalancerPort(
  core: NetworkCore,
  tx: Tx,
  port: Port,
  changes?: Partial<Port>,
): Promise<void> {
  const isProbe = isProbePort(port);
  if (!isProbe && !port.device_id.startsWith('lb-')) return;
  if (!isProbe && (await core.find(tx, 'balancer', port.device_id.slice(3)))?.portId !== port.id)
    return;
  if (changes === undefined || fixedAttributes.some((name) => name in changes))
    throw fail(
      'service-port-in-use',
      `Port ${port.id} is in use by a load balancer. Delete the load balancer first.`,
    );
  if (changes.qos_policy_id != null && changes.qos_policy_id !== port.qos_policy_id)
    throw fail(
      'not-implemented',
      "QoS policies on a VIP's port are not implemented. Set the policy on its floating IP.",
    );
}
