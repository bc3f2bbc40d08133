/** The cluster's shared address: the calls behind `pileus address …`, and its lines in `status`. */

import { isIP } from 'node:net';
import { Failure, isFailure, pollUntil, unlessLate } from '#common';
import { passGate } from '#common/outgoing-gate';
import { findProgram, installAdvice } from '#common/system/distribution';
import { isInImage } from '#common/system/environment';
import { installPackages, mayInstall, packagesFor } from '#common/system/packages';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import type { MemberContext, MemberRole } from '#membership/members/member-interfaces';
import type { ControlStatus } from '#membership/status/status-parts';
import type { ArgumentsOf } from '#wire/operator/call-table';
import { findAddressOwner } from './address-in-use.ts';
import { addressOfMember, badAddress } from './address-plan.ts';
import type { AddressReport, addressCallTable } from './call-table.ts';
import { openInterfaceAddress, planOnThisMachine } from './interface-address.ts';
import { VirtualIp, virtualIpKey } from './virtual-ip.ts';

type AddressMember = Pick<
  MemberContext,
  | 'folder'
  | 'context'
  | 'peers'
  | 'reports'
  | 'shared'
  | 'address'
  | 'isServing'
  | 'addStatus'
  | 'addCalls'
>;

interface AddressCalls {
  prepare(address: string): Promise<unknown>;
  held(): Promise<string | undefined>;
}

const service = 'address';
const electionMsMax = 30_000;
const hostName = /^(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)*[a-z](?:[a-z\d-]{0,61}[a-z\d])?$/i;

export const addressRole: MemberRole<AddressMember> = async (member, opened) => {
  const open = (address: string) => {
    passGate(outgoingGateOf(member.folder), 'take a virtual IP');
    return openInterfaceAddress(member.peers.self.name, address);
  };
  const virtualIp = new VirtualIp(member, open);
  opened.defer(() => virtualIp.close());
  member.peers.offer<AddressCalls>(service, {
    prepare: async (address) => void open(address),
    held: async () => virtualIp.held,
  });
  member.addStatus(async () => statusOf(member, virtualIp), 'failover');
  member.addCalls<typeof addressCallTable>({
    'address-show': () => report(member, virtualIp),
    'address-set': (request) => setAddress(member, virtualIp, request),
    'address-unset': async () => {
      await member.address.set(undefined);
      await member.shared.set(virtualIpKey, undefined);
    },
  });
};

/** The catalog changes last, once the address is reachable. */
async function setAddress(
  member: AddressMember,
  virtualIp: VirtualIp,
  { address, name, external = false }: ArgumentsOf<typeof addressCallTable, 'address-set'>,
): Promise<AddressReport> {
  const isVirtual = isIP(address) !== 0 && !external;
  for (const host of [address, name ?? address])
    if (isIP(host) === 0 && !hostName.test(host))
      throw badAddress(
        `${host} is neither an IP address nor a host name. Give it without scheme, port or prefix length`,
      );
  if (!isVirtual && name !== undefined)
    throw badAddress(`--name is for a virtual IP. Run \`pileus address set ${name}\` instead`);
  if (isVirtual) await checkVirtualIp(member, virtualIp, address);
  await member.shared.set(virtualIpKey, isVirtual ? address : undefined);
  if (isVirtual) await awaitHolder(member, address);
  await member.address.set((name ?? address).toLowerCase());
  return report(member, virtualIp);
}

async function checkVirtualIp(
  member: AddressMember,
  virtualIp: VirtualIp,
  address: string,
): Promise<void> {
  if (isIP(address) === 6)
    throw badAddress(
      'A virtual IP must be an IPv4 address. For IPv6, use a host name, or a load balancer with --external',
    );
  const plan = planOnThisMachine(member.peers.self.name, address);
  await Promise.all(reachable(member).map(({ calls }) => calls.prepare(address)));
  if (member.peers.list().some(({ host }) => host === address)) throw addressOfMember(address);
  await ensureIp(member.peers.self.name);
  const owner =
    virtualIp.address === address ? undefined : await findAddressOwner(plan, member.context.clock);
  if (owner !== undefined)
    throw badAddress(
      `${address} is in use by the machine with MAC address ${owner}. Choose an unused address, or add --external if that is your load balancer`,
    );
}

async function ensureIp(member: string): Promise<void> {
  if (findProgram('ip') !== undefined) return;
  if (mayInstall()) return installPackages(packagesFor.address);
  const message = `Member ${member} lacks the program ip; ${installAdvice('address')}`;
  throw new Failure('missing', 'packages-missing', message);
}

async function awaitHolder(member: AddressMember, address: string): Promise<void> {
  const polling = { clock: member.context.clock, everyMs: 500, limitMs: electionMsMax };
  let holders: string[] = [];
  const isHeld = await pollUntil(polling, async () => {
    holders = await holdersOf(member, address);
    return holders.length === 1;
  });
  if (!isHeld)
    throw new Failure('unreachable', 'address-not-held', holderProblem(address, holders));
}

const holderProblem = (address: string, holders: readonly string[]): string =>
  holders.length === 0
    ? `No member holds the virtual IP ${address}. \`pileus status\` shows why`
    : `The members ${holders.join(', ')} all hold the virtual IP ${address}. Check their clocks and the network between them with \`pileus status\``;

async function report(member: AddressMember, { address }: VirtualIp): Promise<AddressReport> {
  return {
    address: member.address.get() ?? null,
    virtualIp: address ?? null,
    heldBy: address === undefined ? [] : await holdersOf(member, address),
  };
}

async function holdersOf(member: AddressMember, address: string): Promise<string[]> {
  const answers = reachable(member).map(async ({ name, calls }) => {
    try {
      return (await calls.held()) === address ? [name] : [];
    } catch (error) {
      if (isFailure(error, 'unreachable')) return [];
      throw error;
    }
  });
  return (await Promise.all(answers)).flat();
}

function reachable({ peers }: AddressMember): { name: string; calls: AddressCalls }[] {
  return peers
    .list()
    .filter(({ name }) => peers.isReachable(name))
    .map(({ name }) => ({ name, calls: peers.of<AddressCalls>(name, service) }));
}

async function statusOf(
  member: AddressMember,
  { address, problem, held }: VirtualIp,
): Promise<Partial<ControlStatus>> {
  const { name } = member.peers.self;
  if (problem !== undefined)
    return { outages: [`${name} cannot take over the virtual IP ${address}: ${problem}`] };
  if (held !== undefined) {
    // A member that has just stopped responding must not delay `status`.
    const holders = (await unlessLate(member.context.clock, 300, holdersOf(member, held))) ?? [];
    return holders.length > 1 ? { outages: [holderProblem(held, holders)] } : {};
  }
  // Containers are reached through a Service or a proxy, and cannot take an address.
  if (member.address.get() !== undefined || member.peers.list().length < 3 || isInImage())
    return {};
  return {
    notes: [
      'Clients depend on the member whose address they use. Give them one that fails over: `pileus address set ADDRESS`',
    ],
  };
}
