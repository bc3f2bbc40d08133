/** Chooses the interface for the virtual IP. */
import type { NetworkInterfaceInfo } from 'node:os';
import { Failure } from '#common';

export interface AddressPlan {
  readonly address: string;
  readonly interfaceName: string;
  readonly mac: string;
}

export interface AddressPlanInput {
  readonly address: string;
  readonly member: string;
  /** The interfaces that are up and have a carrier. */
  readonly interfaces: NodeJS.Dict<
    readonly Pick<NetworkInterfaceInfo, 'address' | 'netmask' | 'family' | 'internal' | 'mac'>[]
  >;
}

export const badAddress = (message: string): Failure =>
  new Failure('invalid', 'bad-address', message);

export const addressOfMember = (address: string): Failure =>
  badAddress(`${address} is the address of a member. Choose an unused address`);

export function planAddress({ member, address, interfaces }: AddressPlanInput): AddressPlan {
  const networks = Object.entries(interfaces)
    .flatMap(([label, addresses = []]) =>
      addresses
        .filter((one) => one.family === 'IPv4' && !one.internal)
        .map((one) => ({ ...one, name: label.replace(/:.*/, ''), hostBits: ~bitsOf(one.netmask) })),
    )
    .filter((one) => one.hostBits !== 0);
  if (networks.some((one) => one.address === address)) throw addressOfMember(address);
  const network = networks.find(
    (one) => ((bitsOf(one.address) ^ bitsOf(address)) & ~one.hostBits) === 0,
  );
  if (network === undefined)
    throw badAddress(
      `${address} is not in a network of member ${member}, or that interface is down. Choose an unused address of a network that all members share with \`pileus address set ADDRESS\`, and add --external for the address of a load balancer`,
    );
  if ([0, network.hostBits].includes(bitsOf(address) & network.hostBits))
    throw badAddress(`${address} is a network or broadcast address. Choose a host address`);
  return { address, interfaceName: network.name, mac: network.mac };
}

const bitsOf = (address: string): number =>
  address.split('.').reduce((bits, octet) => (bits << 8) | Number(octet), 0);
