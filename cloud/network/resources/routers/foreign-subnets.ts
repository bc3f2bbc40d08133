/**
 * Restricts router interfaces on another project's subnet. A router that takes the gateway IP, or
 * advertises itself over IPv6, receives all of the subnet's outbound traffic.
 */

import { isInPool } from '../../addresses/pools.ts';
import { containsIp } from '../../balancing/topology.ts';
import type { Actor } from '../../caller.ts';
import type { NetworkCore } from '../../core.ts';
import { fail } from '../../failures.ts';
import type { Network, Port, Subnet } from '../../model/documents.ts';
import type { Db } from '../../model/store.ts';

type Approval = Pick<Port, 'approvedByAdmin'>;

interface Placement {
  readonly network: Network;
  readonly subnet: Subnet;
  readonly projectId: string | undefined;
}

const isOwner = ({ network, subnet, projectId }: Placement): boolean =>
  subnet.project_id === projectId || network.project_id === projectId;

/** Sharing with one project gives this right, as in Neutron. Sharing with all does not. */
async function mayBeGateway(core: NetworkCore, db: Db, placement: Placement): Promise<boolean> {
  const { network, projectId } = placement;
  if (isOwner(placement)) return true;
  if (network['router:external']) return false;
  const policies = await core.list(db, 'rbac_policy', { by: { object_id: network.id } });
  return policies.some(
    (policy) => policy.action === 'access_as_shared' && policy.target_tenant === projectId,
  );
}

const isAdvertised = (subnet: Subnet): boolean => subnet.ipv6_ra_mode !== null;

async function findObjection(
  core: NetworkCore,
  db: Db,
  port: Port,
  { projectId, allowsGateway }: { projectId: string | undefined; allowsGateway: boolean },
): Promise<string | undefined> {
  const network = await core.get(db, 'network', port.network_id);
  for (const { subnet_id: id, ip_address: address } of port.fixed_ips) {
    const subnet = await core.get(db, 'subnet', id);
    const placement = { network, subnet, projectId };
    if (isOwner(placement)) continue;
    const isGranted = await mayBeGateway(core, db, placement);
    if (isGranted && allowsGateway) continue;
    if (!isInPool(subnet, address))
      return `specified port ${port.id} has an IP address out of the allocation pool of subnet ${id}, which is not owned by the project making the request`;
    if (network['router:external'] || (isAdvertised(subnet) && !isGranted)) return notOwned(subnet);
  }
  return undefined;
}

const notOwned = ({ id }: Subnet): string =>
  `subnet ${id} is not owned by project making the request`;

const refusal = (why: string) =>
  fail('bad-request', `Bad router request: Cannot add interface to router because ${why}.`);

/** For an interface that takes the subnet's gateway IP. */
export async function approveSubnet(
  core: NetworkCore,
  db: Db,
  location: Omit<Placement, 'projectId'>,
  { isAdmin, projectId }: Actor,
): Promise<Approval> {
  if (isAdmin) return { approvedByAdmin: true };
  if (await mayBeGateway(core, db, { ...location, projectId })) return {};
  throw refusal(notOwned(location.subnet));
}

/** For a port that becomes a router's interface, or gets other addresses as one. */
export async function approvePort(
  core: NetworkCore,
  db: Db,
  port: Port,
  { isAdmin, projectId }: Actor,
): Promise<Approval> {
  if (isAdmin) return { approvedByAdmin: true };
  const why = await findObjection(core, db, port, { projectId, allowsGateway: false });
  if (why === undefined) return {};
  throw refusal(why);
}

export interface ForeignInterface {
  readonly portId: string;
  readonly problem: string;
}

/** Interfaces that their project could not add now. `portIds` limits the search. */
export async function findForeignInterfaces(
  core: NetworkCore,
  portIds?: readonly string[],
): Promise<ForeignInterface[]> {
  if (portIds?.length === 0) return [];
  const by = { device_owner: 'network:router_interface' };
  const ports = await core.list(core.db, 'port', portIds === undefined ? { by } : { ids: portIds });
  const ids = [...new Set(ports.map((port) => port.network_id))];
  const networks = await core.list(core.db, 'network', { ids });
  const owners = new Map(networks.map((network) => [network.id, network.project_id]));
  const interfaces: ForeignInterface[] = [];
  for (const port of ports) {
    if (port.approvedByAdmin === true || owners.get(port.network_id) === port.project_id) continue;
    const problem = await findProblem(core, port);
    if (problem !== undefined) interfaces.push({ portId: port.id, problem });
  }
  return interfaces;
}

async function findProblem(core: NetworkCore, port: Port): Promise<string | undefined> {
  const { db } = core;
  const router = await core.find(db, 'router', port.device_id);
  if (router === undefined) return undefined;
  const rights = { projectId: router.project_id, allowsGateway: true };
  if ((await findObjection(core, db, port, rights)) === undefined) return undefined;
  // Routes and floating IPs that depend on the interface would prevent its removal.
  const subnets = await core.list(db, 'subnet', { ids: port.fixed_ips.map((ip) => ip.subnet_id) });
  const isBehind = (address: string | null) =>
    subnets.some((one) => containsIp(one, address ?? ''));
  const floating = await core.list(db, 'floatingip', { by: { router_id: router.id } });
  const commands = [
    ...(router.routes.some(({ nexthop }) => isBehind(nexthop))
      ? [`openstack router set --no-route ${router.id}`]
      : []),
    ...floating
      .filter(({ fixed_ip_address: address }) => isBehind(address))
      .map(({ id }) => `openstack floating ip unset --port ${id}`),
    `openstack router remove port ${router.id} ${port.id}`,
  ];
  const addresses = port.fixed_ips.map((ip) => ip.ip_address).join(', ');
  return `router ${router.id} of project ${router.project_id} has an interface (${addresses}) on another project's network ${port.network_id}, where it can intercept traffic. Remedy: ${commands.join(' && ')}`;
}
