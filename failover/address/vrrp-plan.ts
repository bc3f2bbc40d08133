/** Chooses the interface for the virtual IP, and renders keepalived's configuration. */
import type { NetworkInterfaceInfo } from 'node:os';
import { Failure } from '#common';

export interface VrrpPlan {
  readonly address: string;
  readonly addressInterface: string;
  /** VRRP runs between the members' own addresses, which may be on another network. */
  readonly source: string;
  readonly sourceInterface: string;
  readonly peers: readonly string[];
}

export interface VrrpPlanInput extends Pick<VrrpPlan, 'address' | 'source' | 'peers'> {
  readonly member: string;
  readonly interfaces: NodeJS.Dict<
    readonly Pick<NetworkInterfaceInfo, 'address' | 'netmask' | 'family' | 'internal'>[]
  >;
}

/** Relative to keepalived's working directory. */
export const statesFifo = 'states.fifo';

export const badAddress = (message: string): Failure =>
  new Failure('invalid', 'bad-address', message);

export function planVrrp({ member, address, source, peers, interfaces }: VrrpPlanInput): VrrpPlan {
  const own = Object.entries(interfaces).flatMap(([label, addresses = []]) =>
    addresses
      .filter((one) => one.family === 'IPv4' && !one.internal)
      .map((one) => ({ ...one, name: label.replace(/:.*/, ''), hostBits: ~bitsOf(one.netmask) })),
  );
  const networks = own.filter((one) => one.hostBits !== 0);
  if ([source, ...peers, ...networks.map((one) => one.address)].includes(address))
    throw badAddress(`${address} is the address of a member. Choose an unused address`);
  const network = networks.find(
    (one) => ((bitsOf(one.address) ^ bitsOf(address)) & ~one.hostBits) === 0,
  );
  const sourceInterface = own.find((one) => one.address === source)?.name;
  if (network === undefined || sourceInterface === undefined)
    throw badAddress(
      `${address} is not in a network of member ${member}. Choose an unused address of a network that all members share, or add --external for the address of a load balancer`,
    );
  if ([0, network.hostBits].includes(bitsOf(address) & network.hostBits))
    throw badAddress(`${address} is a network or broadcast address. Choose a host address`);
  return { address, addressInterface: network.name, source, sourceInterface, peers };
}

const bitsOf = (address: string): number =>
  address.split('.').reduce((bits, octet) => (bits << 8) | Number(octet), 0);

/**
 * With `nopreempt` a returning member leaves the address where it is. The repeated ARP announcement
 * corrects clients after a partition. Without `router_id`, keepalived waits for DNS at its start.
 */
export function keepalivedConfig(plan: VrrpPlan): string {
  const unicast = `unicast_src_ip ${plan.source}
  check_unicast_src
  unicast_peer {
    ${plan.peers.join('\n    ')}
  }`;
  return `global_defs {
  router_id pileus
  vrrp_version 3
  vrrp_garp_master_refresh 1
  notify_fifo /proc/self/cwd/${statesFifo}
}
vrrp_instance pileus {
  state BACKUP
  nopreempt
  interface ${plan.sourceInterface}
  virtual_router_id ${bitsOf(plan.address) & 0xff || 255}
  priority 200
  advert_int 0.5
  ${plan.peers.length > 0 ? unicast : ''}
  virtual_ipaddress {
    ${plan.address}/32 dev ${plan.addressInterface}
  }
}
`;
}
