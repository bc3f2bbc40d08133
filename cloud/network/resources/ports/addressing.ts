/** Allocates a port's fixed IPs, sorted as text: those requested, or one per IP version. */

import {
  allocateFreeIp,
  allocateIp,
  allocateSlaac,
  releaseIp,
  usesSlaac,
} from '../../addresses/allocation.ts';
import { containsIp } from '../../balancing/topology.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail, invalid } from '../../failures.ts';
import type { FixedIp, Subnet } from '../../model/document.ts';
import type { Network } from '../../model/documents.ts';

export interface PortIdentity {
  readonly portId: string;
  readonly mac: string;
  readonly deviceOwner: string;
}

type IpRequest = Partial<FixedIp>;

const routers = [
  'network:router_interface',
  'network:router_gateway',
  'network:router_interface_distributed',
];

export async function allocateFixedIps(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  port: PortIdentity,
  requested: readonly IpRequest[] | undefined,
): Promise<FixedIp[]> {
  const subnets = await core.list(tx, 'subnet', { by: { network_id: network.id } });
  if (requested === undefined) return inOrder(await takeOffered(tx, network, subnets, port));
  const taken: FixedIp[] = [];
  for (const one of requested) {
    const fixed = await takeRequested(tx, network, subnets, port, one, taken);
    if (fixed !== undefined) taken.push(fixed);
  }
  // A guest configures its SLAAC addresses whether or not they were requested.
  if (!routers.includes(port.deviceOwner))
    for (const subnet of subnets)
      if (
        usesSlaac(subnet) &&
        subnet.ipv6_ra_mode !== null &&
        taken.length > 0 &&
        !taken.some((fixed) => fixed.subnet_id === subnet.id)
      )
        taken.push(await allocateSlaac(tx, subnet, port.mac, port.portId));
  return inOrder(taken);
}

const inOrder = (addresses: readonly FixedIp[]): FixedIp[] =>
  addresses.toSorted((one, other) => (one.ip_address < other.ip_address ? -1 : 1));

async function takeOffered(
  tx: Tx,
  network: Network,
  subnets: readonly Subnet[],
  port: PortIdentity,
): Promise<FixedIp[]> {
  const usable = subnets.filter(
    (one) =>
      one.service_types.length === 0 ||
      one.service_types.some((type) => port.deviceOwner.startsWith(type)),
  );
  const serving = usable.filter((one) => one.service_types.length > 0);
  const offered = serving.length > 0 ? serving : usable;
  if (subnets.length > 0 && offered.length === 0) throw exhausted(network);
  const taken: FixedIp[] = [];
  for (const version of [4, 6]) {
    const own = offered.filter((one) => one.ip_version === version);
    const giving = own.filter((one) => !usesSlaac(one));
    if (giving.length > 0) {
      const fixed = await firstFree(tx, giving, port.portId);
      if (fixed === undefined) throw exhausted(network);
      taken.push(fixed);
    }
    for (const subnet of own) {
      if (!usesSlaac(subnet)) continue;
      if (routers.includes(port.deviceOwner)) {
        const fixed = await allocateFreeIp(tx, subnet, port.portId);
        if (fixed !== undefined) taken.push(fixed);
      } else taken.push(await allocateSlaac(tx, subnet, port.mac, port.portId));
    }
  }
  return taken;
}

async function firstFree(
  tx: Tx,
  subnets: readonly Subnet[],
  portId: string,
): Promise<FixedIp | undefined> {
  for (const subnet of subnets) {
    const fixed = await allocateFreeIp(tx, subnet, portId);
    if (fixed !== undefined) return fixed;
  }
  return undefined;
}

const exhausted = (network: Network) =>
  fail('ip-address-generation-failure', `No more IP addresses available on network ${network.id}.`);

async function takeRequested(
  tx: Tx,
  network: Network,
  subnets: readonly Subnet[],
  port: PortIdentity,
  requested: IpRequest,
  taken: readonly FixedIp[],
): Promise<FixedIp | undefined> {
  const { subnet_id: subnetId, ip_address: address } = requested;
  if (subnetId === undefined && address === undefined)
    throw invalid('IP allocation requires subnet_id or ip_address.');
  const subnet =
    subnetId === undefined
      ? subnets.find((one) => containsIp(one, String(address)))
      : subnets.find((one) => one.id === subnetId);
  if (subnet === undefined) {
    if (subnetId === undefined)
      throw fail(
        'invalid-ip-for-network',
        `IP address ${address} is not a valid IP for any of the subnets on the specified network.`,
      );
    throw invalid(
      `Failed to create port on network ${network.id}, because fixed_ips included invalid subnet ${subnetId}.`,
    );
  }
  if (address !== undefined) {
    if (usesSlaac(subnet) && !routers.includes(port.deviceOwner))
      throw invalid(
        `IPv6 address ${address} can not be directly assigned to a port on subnet ${subnet.id} since the subnet is configured for automatic addresses`,
      );
    return await allocateIp(tx, subnet, address, port.portId);
  }
  if (usesSlaac(subnet) && !routers.includes(port.deviceOwner)) {
    // A MAC has only one SLAAC address per subnet, however often it is requested.
    if (taken.some((fixed) => fixed.subnet_id === subnet.id)) return undefined;
    return await allocateSlaac(tx, subnet, port.mac, port.portId);
  }
  const fixed = await allocateFreeIp(tx, subnet, port.portId);
  if (fixed === undefined) throw exhausted(network);
  return fixed;
}

export async function changeAddresses(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  port: PortIdentity,
  held: readonly FixedIp[],
  requested: readonly IpRequest[],
): Promise<FixedIp[]> {
  // Each entry keeps one address; a repeated subnet requests another.
  const removed = [...held];
  const fresh: IpRequest[] = [];
  for (const one of requested.toSorted((a, b) => Number(isExact(b)) - Number(isExact(a)))) {
    const at = removed.findIndex((fixed) => keeps(one, fixed));
    if (at === -1) fresh.push(one);
    else removed.splice(at, 1);
  }
  const stays = held.filter((fixed) => !removed.includes(fixed));
  for (const fixed of removed) await releaseIp(tx, fixed, port.portId);
  const taken = fresh.length === 0 ? [] : await allocateFixedIps(core, tx, network, port, fresh);
  return inOrder([...stays, ...taken]);
}

const isExact = ({ ip_address: address }: IpRequest): boolean => address !== undefined;

const keeps = (requested: IpRequest, fixed: FixedIp): boolean =>
  (requested.ip_address === undefined || requested.ip_address === fixed.ip_address) &&
  (requested.subnet_id === undefined || requested.subnet_id === fixed.subnet_id);
