/** What a new server needs for a login: a routed network, a rule for SSH and a floating IP. */

import { sleep } from '../backoff.ts';
import { Collection } from '../live/collection.ts';
import { callCompute, findServer } from './compute.ts';
import { call, unless } from './http.ts';
import {
  createSecurityGroup,
  deleteSecurityGroup,
  type FloatingIp,
  listNetworking,
  networkApi,
  openPort,
  type Port,
  type SecurityGroup,
} from './network.ts';
import { sessionIdOf } from './session.ts';

export const automaticName = 'auto_allocated_network';
export const sshGroup = 'allow-ssh';
/** `pileus server delete` releases a floating IP with this description. */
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

/** Servers share it, since a project has few groups. An existing one keeps its owner's rules. */
export async function ensureSshGroup(): Promise<void> {
  const groups = await listNetworking<SecurityGroup>('security-groups');
  if (groups.some(({ name }) => name === sshGroup)) return;
  const { security_group: group } = await createSecurityGroup({ name: sshGroup, description: '' });
  try {
    await openPort(group.id, 22);
  } catch (error) {
    await deleteSecurityGroup(group.id);
    throw error;
  }
}

/** Waits for the port of a server that is being built. One that fails gets no address. */
export async function addFloatingIp(serverId: string, pool: string): Promise<void> {
  const port = await waitForPort(serverId);
  if (port === undefined) return;
  const use = { port_id: port.id, description: createdFor + serverId };
  const left = await findLeftAddress(pool);
  await call(`${networkApi}/floatingips${left ? `/${left.id}` : ''}`, {
    method: left ? 'PUT' : 'POST',
    body: { floatingip: left ? use : { ...use, floating_network_id: pool } },
  });
}

async function waitForPort(serverId: string): Promise<Port | undefined> {
  for (;;) {
    const { status } = await findServer(serverId);
    if (status !== 'BUILD' && status !== 'ACTIVE') return undefined;
    const [port] = await listNetworking<Port>('ports', { device_id: serverId });
    if (port !== undefined || status === 'ACTIVE') return port;
    await sleep(portPollMs);
  }
}

/** A floating IP that was created for a server which no longer exists. */
async function findLeftAddress(pool: string): Promise<FloatingIp | undefined> {
  for (const ip of await listNetworking<FloatingIp>('floatingips')) {
    const [, owner] = RegExp(`^${createdFor}([0-9a-f-]{36})$`).exec(ip.description) ?? [];
    if (owner === undefined || ip.port_id !== null || ip.floating_network_id !== pool) continue;
    const server = callCompute('GET', `/servers/${owner}`, undefined, { mayBeRefused: true });
    if ((await unless(404, server)) === undefined) return ip;
  }
  return undefined;
}

export async function hasOutsideAccess(): Promise<boolean> {
  const request = call(`${networkApi}/extensions/pileus-outside-access`, { mayBeRefused: true });
  return (await unless(404, request)) !== undefined;
}
