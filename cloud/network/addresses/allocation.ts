/** IP address allocation. Each allocated address is a claim in the database. */
import type { Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { FixedIp, Subnet } from '../model/document.ts';
import { claim, claimed, unclaim } from '../model/store.ts';
import { cidrOf, contains, parseIp, renderIp } from './ip.ts';
import { slaacAddress } from './mac.ts';

export const scopeOf = (subnetId: string) => `ip ${subnetId}`;

const step = 32;

/** Each subnet's search resumes after its last allocation, so addresses are not reused soon. */
const cursors = new Map<string, bigint>();
const cursorsMax = 10_000;

export const usesSlaac = (subnet: Subnet): boolean =>
  subnet.ipv6_address_mode === 'slaac' || subnet.ipv6_address_mode === 'dhcpv6-stateless';

/** Allocates from the subnet's pools. Undefined if they are exhausted. */
export async function allocateFreeIp(
  tx: Tx,
  subnet: Subnet,
  portId: string,
): Promise<FixedIp | undefined> {
  const pools = subnet.allocation_pools.map(({ start, end }) => ({
    first: parseIp(start)?.value ?? 0n,
    last: parseIp(end)?.value ?? -1n,
  }));
  const cursor = cursors.get(subnet.id) ?? -1n;
  const behind = pools.map((pool) => ({
    ...pool,
    first: pool.first > cursor ? pool.first : cursor + 1n,
  }));
  for (const { first, last } of [...behind, ...pools]) {
    for (let at = first; at <= last; at += BigInt(step)) {
      const count = Number(last - at + 1n < BigInt(step) ? last - at + 1n : BigInt(step));
      const values = Array.from({ length: count }, (_, index) => at + BigInt(index));
      const texts = values.map((value) => renderIp(subnet.ip_version, value));
      const taken = await claimed(tx, scopeOf(subnet.id), texts);
      for (const [index, text] of texts.entries()) {
        if (taken.has(text) || text === subnet.gateway_ip) continue;
        if (!(await claim(tx, scopeOf(subnet.id), text, portId))) continue;
        if (cursors.size > cursorsMax) cursors.clear();
        cursors.set(subnet.id, values[index] ?? -1n);
        return { subnet_id: subnet.id, ip_address: text };
      }
    }
  }
  return undefined;
}

export async function allocateIp(
  tx: Tx,
  subnet: Subnet,
  address: string,
  portId: string,
): Promise<FixedIp> {
  const ip = parseIp(address);
  const cidr = cidrOf(subnet.cidr);
  const unusable =
    ip === undefined ||
    !contains(cidr, ip) ||
    (ip.value === cidr.first && cidr.prefixLength < (cidr.version === 4 ? 31 : 127)) ||
    (cidr.version === 4 && ip.value === cidr.last && cidr.prefixLength < 31);
  if (unusable)
    throw fail(
      'invalid-ip-for-subnet',
      `IP address ${address} is not a valid IP for the specified subnet.`,
    );
  return await claimIp(tx, subnet, address, portId);
}

async function claimIp(tx: Tx, subnet: Subnet, address: string, portId: string): Promise<FixedIp> {
  if (!(await claim(tx, scopeOf(subnet.id), address, portId)))
    throw fail(
      'ip-address-already-allocated',
      `IP address ${address} already allocated in subnet ${subnet.id}`,
    );
  return { subnet_id: subnet.id, ip_address: address };
}

export async function allocateSlaac(
  tx: Tx,
  subnet: Subnet,
  mac: string,
  portId: string,
): Promise<FixedIp> {
  return await claimIp(tx, subnet, slaacAddress(cidrOf(subnet.cidr), mac), portId);
}

export async function releaseIp(tx: Tx, fixed: FixedIp, portId: string): Promise<void> {
  await unclaim(tx, scopeOf(fixed.subnet_id), fixed.ip_address, portId);
}
