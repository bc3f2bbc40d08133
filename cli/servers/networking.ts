/** What makes a new server reachable: a routed network, a security group and a floating IP. */
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import type { PortRange } from './ports.ts';
import { createdFor, identified, network, port, router } from './resources.ts';
import { type Session, unless } from './session.ts';
import type { Task } from './task.ts';

export interface Networking {
  readonly networkId: string;
  readonly groupId: string;
  readonly floatingIpId: string;
}

export interface NetworkChoice {
  readonly network?: string | undefined;
  readonly port?: readonly PortRange[] | undefined;
}

export const neutron = 'network/v2.0';

export async function prepareNetworking(
  task: Task,
  name: string,
  choice: NetworkChoice,
): Promise<Networking> {
  const { api } = task;
  const create = async (collection: string, key: string, fields: object) => {
    const id = await api.create(`${neutron}/${collection}`, key, fields);
    task.onFailure(`${key} ${id}`, () => api.remove(`${neutron}/${collection}/${id}`));
    return id;
  };
  const networkId = await ensureNetwork(task, choice.network);
  const floating_network_id = await findGateway(api, networkId);
  if (floating_network_id === undefined) {
    const message = `Network ${choice.network ?? networkId} has no router to an external network. Add one, or choose another with --network`;
    throw new Failure('conflict', 'network-not-routed', message);
  }
  const group = { name: `server-${name}`.slice(0, 255) };
  const groupId = await create('security-groups', 'security_group', group);
  // A new group lets all traffic out, which would lift the limits of the group `default`.
  const rules = `${neutron}/security-group-rules`;
  const egress = `${rules}?security_group_id=${groupId}&direction=egress`;
  for (const { id } of await api.list(egress, 'security_group_rules', identified))
    await api.remove(`${rules}/${id}`);
  const ranges = [{ protocol: 'tcp', first: 22, last: 22 }, ...(choice.port ?? [])];
  const distinct = new Map(ranges.map((one) => [`${one.first}-${one.last}/${one.protocol}`, one]));
  for (const { protocol, first, last } of distinct.values())
    await api.create(rules, 'security_group_rule', {
      security_group_id: groupId,
      direction: 'ingress',
      protocol,
      port_range_min: first,
      port_range_max: last,
      remote_ip_prefix: '0.0.0.0/0',
    });
  const floatingIpId = await create('floatingips', 'floatingip', { floating_network_id });
  return { networkId, groupId, floatingIpId };
}

/**
 * The named network, or the project's only network if it is routed, or else the automatic network.
 */
async function ensureNetwork(task: Task, idOrName: string | undefined): Promise<string> {
  const { api } = task;
  const list = (query: string) => api.list(`${neutron}/networks?${query}`, 'networks', network);
  const own = await list(`router:external=false&project_id=${api.project.id}`);
  if (idOrName !== undefined) {
    const describe = (one: { project_id: string }) => `project ${one.project_id}`;
    const naming = { kind: 'network', idOrName, describe };
    const found = findOnlyMatch(own, naming) ?? findOnlyMatch(await list('shared=true'), naming);
    if (found !== undefined) return found.id;
    const message = `Project ${api.project.name} has no internal network ${idOrName}. Leave out --network to use the automatic one`;
    throw new Failure('missing', 'network-not-found', message);
  }
  const [only] = own;
  if (only && own.length === 1 && (await findGateway(api, only.id))) return only.id;
  const path = `${neutron}/auto-allocated-topology/${api.project.id}`;
  const { id } = await api.get(path, 'auto_allocated_topology', identified);
  // A conflict means that another server has begun to use the network.
  if (!own.some((one) => one.id === id))
    task.onFailure(`network ${id}`, () => unless('conflict', api.remove(path)));
  return id;
}

/** The external network behind the network's router. */
async function findGateway(api: Session, networkId: string): Promise<string | undefined> {
  const query = `network_id=${networkId}&device_owner=network:router_interface`;
  for (const { device_id } of await api.list(`${neutron}/ports?${query}`, 'ports', port)) {
    const path = `${neutron}/routers/${device_id}`;
    const gateway = (await unless('missing', api.get(path, 'router', router)))
      ?.external_gateway_info;
    if (gateway) return gateway.network_id;
  }
  return undefined;
}

export async function markNetworking(api: Session, of: Networking, serverId: string) {
  const mark = { description: createdFor(serverId) };
  await api.send('PUT', `${neutron}/security-groups/${of.groupId}`, { security_group: mark });
  await api.send('PUT', `${neutron}/floatingips/${of.floatingIpId}`, { floatingip: mark });
}

export async function associateAddress(api: Session, of: Networking, serverId: string) {
  const query = `device_id=${serverId}&project_id=${api.project.id}`;
  const [first] = await api.list(`${neutron}/ports?${query}`, 'ports', port);
  const message = 'The server got no port. Check the setting network.backend';
  if (first === undefined) throw new Failure('conflict', 'no-port', message);
  const floatingip = { port_id: first.id };
  await api.send('PUT', `${neutron}/floatingips/${of.floatingIpId}`, { floatingip });
}

export const hasOutsideAccess = async (api: Session): Promise<boolean> =>
  (await unless('missing', api.send('GET', `${neutron}/extensions/pileus-outside-access`))) !==
  undefined;
