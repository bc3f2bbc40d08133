/** What a new server needs for a login: a routed network, a rule for SSH and a floating IP. */

import { sleep } from '../backoff.ts';
import { report } from '../components/toasts.tsx';
import { Collection, touchAll } from '../live/collection.ts';
import { callCompute, findServer, type Server } from './compute.ts';
import { call, Problem, unless } from './http.ts';
import {
  closedVersions,
  createSecurityGroup,
  deleteGroupRule,
  deleteSecurityGroup,
  type FloatingIp,
  listNetworking,
  networkApi,
  openPort,
  type Port,
  type SecurityGroup,
  setPortGroups,
} from './network.ts';
import { sessionIdOf } from './session.ts';

export const automaticName = 'auto_allocated_network';
const sshGroup = 'allow-ssh';
/** `pileus server delete` deletes a floating IP or a security group with this description. */
const createdFor = 'Created for server ';
const portPollMs = 1_000;

interface Router {
  readonly id: string;
  readonly external_gateway_info: { readonly network_id: string } | null;
}

/** The networks that a router of the project connects to the external network `pool`. */
export const routedNetworks = new Collection<{ id: string; pool: string }>(async () => {
  const filter = { project_id: sessionIdOf('project'), device_owner: 'network:router_interface' };
  const [routers, ports] = await Promise.all([
    listNetworking<Router>('routers'),
    listNetworking<Port>('ports', filter),
  ]);
  return ports.flatMap(({ network_id, device_id }) => {
    const gateway = routers.find(({ id }) => id === device_id)?.external_gateway_info;
    return gateway ? { id: network_id, pool: gateway.network_id } : [];
  });
});

export async function ensureAutomaticNetwork(): Promise<string> {
  const path = `${networkApi}/auto-allocated-topology/${sessionIdOf('project')}`;
  return (await call<{ auto_allocated_topology: { id: string } }>(path)).auto_allocated_topology.id;
}

const letsAllOut = (group: SecurityGroup | undefined, ethertype: string): boolean =>
  group?.security_group_rules.some(
    (rule) =>
      rule.direction === 'egress' &&
      rule.ethertype === ethertype &&
      !(rule.protocol || rule.remote_group_id || rule.remote_address_group_id) &&
      (rule.remote_ip_prefix ?? '/0').endsWith('/0'),
  ) === true;

/** Beyond what the group `default` allows, which a new server also joins. */
const opensOnlySsh = (group: SecurityGroup, base: SecurityGroup | undefined): boolean =>
  !closedVersions(group, 22).includes('IPv4') &&
  group.security_group_rules.every(
    ({ direction, ethertype, protocol, port_range_min, port_range_max }) =>
      direction === 'egress'
        ? letsAllOut(base, ethertype)
        : ['tcp', '6'].includes(protocol ?? '') && port_range_min === 22 && port_range_max === 22,
  );

/** A new group lets all traffic out, which would lift the limits of a server's other groups. */
async function removeEgress(group: SecurityGroup): Promise<void> {
  for (const { id, direction } of group.security_group_rules)
    if (direction === 'egress') await deleteGroupRule(id);
}

/**
 * Servers share a group. A group whose owner has changed what it admits keeps its rules for its
 * servers, and new servers get a group with the next name.
 */
export function sshGroupAmong(groups: readonly SecurityGroup[]): { name: string; exists: boolean } {
  const base = groups.find((one) => one.name === 'default');
  for (let number = 1; ; number++) {
    const name = number === 1 ? sshGroup : `${sshGroup}-${number}`;
    const [group, namesake] = groups.filter((one) => one.name === name);
    if (group === undefined) return { name, exists: false };
    if (!namesake && opensOnlySsh(group, base)) return { name, exists: true };
  }
}

/** Returns the group's name. */
export async function ensureSshGroup(): Promise<string> {
  const { name, exists } = sshGroupAmong(await listNetworking<SecurityGroup>('security-groups'));
  if (exists) return name;
  const { security_group: group } = await createSecurityGroup({ name, description: '' });
  try {
    await removeEgress(group);
    await openPort(group, 22);
  } catch (error) {
    await deleteSecurityGroup(group.id);
    throw error;
  }
  return name;
}

/** Opens a TCP port in a security group that no other server has. */
export async function openServerPort(
  server: Pick<Server, 'id' | 'name'>,
  port: number,
): Promise<void> {
  const [groups, ports, own] = await Promise.all([
    listNetworking<SecurityGroup>('security-groups'),
    listNetworking<Port>('ports'),
    listNetworking<Port>('ports', { device_id: server.id }),
  ]);
  const usersOf = ({ id }: SecurityGroup) =>
    ports.filter((one) => one.security_groups.includes(id));
  const description = createdFor + server.id;
  let group = groups.find(
    (one) =>
      one.description === description &&
      usersOf(one).every(({ device_id }) => device_id === server.id),
  );
  if (group === undefined) {
    // Deleted servers leave their groups behind.
    for (const left of groups)
      if (usersOf(left).length === 0 && (await isOfDeletedServer(left)))
        await deleteSecurityGroup(left.id);
    const name = `server-${server.name}`.slice(0, 255);
    ({ security_group: group } = await createSecurityGroup({ name, description }));
  }
  if (usersOf(group).length === 0) await removeEgress(group);
  await openPort(group, port);
  for (const { id, security_groups, port_security_enabled } of own)
    if (port_security_enabled !== false && !security_groups.includes(group.id))
      await setPortGroups(id, [...security_groups, group.id]);
}

/** Marks a new server until it has its floating IP, so that a reload does not lose that step. */
export const awaitsAddress = 'pileus-awaits-floating-ip';

const begun = new Set<string>();

/** Gives the user's new servers their floating IPs, and reports a refusal. */
export function finishServers(all: readonly Pick<Server, 'id' | 'tags' | 'user_id'>[]): void {
  for (const { id, tags, user_id } of all) {
    if (!tags.includes(awaitsAddress) || user_id !== sessionIdOf('user') || begun.has(id)) continue;
    begun.add(id);
    // A server that was deleted meanwhile needs no address.
    unless(404, finishServer(id)).catch(report);
  }
}

/** Without an answer the mark stays, and the next page load tries again. */
async function finishServer(id: string): Promise<void> {
  const port = await waitForPort(id);
  if (port !== undefined)
    await addFloatingIp(port).catch((error: unknown) => {
      const isRefused = error instanceof Problem && error.status >= 400 && error.status < 500;
      if (!isRefused) throw error;
      report(error);
    });
  touchAll();
  // Tags can be changed only in these states.
  let { status } = await findServer(id);
  for (; status === 'BUILD'; { status } = await findServer(id)) await sleep(portPollMs);
  if (!['ACTIVE', 'SHUTOFF'].includes(status)) return;
  const path = `/servers/${id}/tags/${awaitsAddress}`;
  await unless(404, callCompute('DELETE', path, undefined, { mayBeRefused: true }));
}

async function addFloatingIp(port: Port): Promise<void> {
  routedNetworks.touch();
  const pool = (await routedNetworks.get()).find(({ id }) => id === port.network_id)?.pool;
  const all = await listNetworking<FloatingIp>('floatingips');
  if (pool === undefined || all.some(({ port_id }) => port_id === port.id)) return;
  const use = { port_id: port.id, description: createdFor + port.device_id };
  const left = await findLeftAddress(all, pool);
  await call(`${networkApi}/floatingips${left ? `/${left.id}` : ''}`, {
    method: left ? 'PUT' : 'POST',
    // Another window may be doing the same.
    headers: { 'Idempotency-Key': port.id },
    body: { floatingip: left ? use : { ...use, floating_network_id: pool } },
  });
}

/** A server that has failed gets no address. */
async function waitForPort(serverId: string): Promise<Port | undefined> {
  for (;;) {
    const { status } = await findServer(serverId);
    if (!['BUILD', 'ACTIVE', 'SHUTOFF'].includes(status)) return undefined;
    const [port] = await listNetworking<Port>('ports', { device_id: serverId });
    if (port !== undefined || status !== 'BUILD') return port;
    await sleep(portPollMs);
  }
}

/** A floating IP that was created for a server which no longer exists. */
async function findLeftAddress(
  all: readonly FloatingIp[],
  pool: string,
): Promise<FloatingIp | undefined> {
  for (const ip of all)
    if (ip.port_id === null && ip.floating_network_id === pool && (await isOfDeletedServer(ip)))
      return ip;
  return undefined;
}

async function isOfDeletedServer({
  description,
}: {
  readonly description: string;
}): Promise<boolean> {
  const [, owner] = RegExp(`^${createdFor}([0-9a-f-]{36})$`).exec(description) ?? [];
  if (owner === undefined) return false;
  const server = callCompute('GET', `/servers/${owner}`, undefined, { mayBeRefused: true });
  return (await unless(404, server)) === undefined;
}

export async function hasOutsideAccess(): Promise<boolean> {
  const request = call(`${networkApi}/extensions/pileus-outside-access`, { mayBeRefused: true });
  return (await unless(404, request)) !== undefined;
}
