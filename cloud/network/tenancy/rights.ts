/** The API's checks of what a project does on another project's subnet. */
import { isInPool } from '../addresses/pools.ts';
import { containsIp } from '../balancing/topology.ts';
import type { Actor } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { fail } from '../failures.ts';
import type { Subnet } from '../model/document.ts';
import type { Port } from '../model/documents.ts';
import type { Db } from '../model/store.ts';
import { readStandings, rightsOf, type Standing } from './standing.ts';

type Approval = Pick<Port, 'approvedByAdmin'>;

const notOwned = ({ id }: Subnet): string =>
  `subnet ${id} is not owned by project making the request`;

const refusal = (why: string) =>
  fail('bad-request', `Bad router request: Cannot add interface to router because ${why}.`);

/** For an interface that takes the subnet's gateway IP. */
export async function approveSubnet(
  core: NetworkCore,
  db: Db,
  subnet: Subnet,
  { isAdmin, projectId }: Actor,
): Promise<Approval> {
  if (isAdmin) return { approvedByAdmin: true };
  const standings = await readStandings(core, db, [subnet]);
  if (rightsOf[standings.of(projectId, subnet)].gateway) return {};
  throw refusal(notOwned(subnet));
}

/** For a port that becomes a router's interface, or gets other addresses as one. */
export async function approvePort(
  core: NetworkCore,
  db: Db,
  port: Port,
  { isAdmin, projectId }: Actor,
): Promise<Approval> {
  if (isAdmin) return { approvedByAdmin: true };
  for (const { subnet_id, ip_address } of port.fixed_ips) {
    const subnet = await core.get(db, 'subnet', subnet_id);
    const standing = (await readStandings(core, db, [subnet])).of(projectId, subnet);
    if (mayAttach(standing, subnet, ip_address)) continue;
    throw refusal(
      isInPool(subnet, ip_address)
        ? notOwned(subnet)
        : `specified port ${port.id} has an IP address out of the allocation pool of subnet ${subnet.id}, which is not owned by the project making the request`,
    );
  }
  return {};
}

/** Whether a port with this address may become a router's interface. */
export function mayAttach(standing: Standing, subnet: Subnet, address: string): boolean {
  if (standing === 'owner') return true;
  const { pool, gateway } = rightsOf[standing];
  return pool && isInPool(subnet, address) && (gateway || subnet.ipv6_ra_mode === null);
}

export interface AddressChoice {
  readonly projectId: string;
  readonly networkId: string;
  readonly address: string;
}

/**
 * Why a member may not give this address to a server or a VIP, if so. Outside the pools are the
 * owner's gateways and machines, and a free external address may have been another project's.
 */
export async function findAddressObjection(
  core: NetworkCore,
  db: Db,
  { projectId, networkId, address }: AddressChoice,
): Promise<string | undefined> {
  const subnets = await core.list(db, 'subnet', { by: { network_id: networkId } });
  const subnet = subnets.find((one) => containsIp(one, address));
  if (subnet === undefined) return undefined;
  const standing = (await readStandings(core, db, [subnet])).of(projectId, subnet);
  if (standing === 'owner') return undefined;
  if (!rightsOf[standing].pool)
    return `Only an administrator can choose an address on the external network ${networkId}. Omit ${address}.`;
  if (isInPool(subnet, address)) return undefined;
  return `${address} is reserved by the owner of network ${networkId}. Choose an address in its allocation pools.`;
}
