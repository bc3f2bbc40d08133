/** Compares the addresses of clients as numbers, so that every spelling of an address matches. */
import { BlockList, isIP } from 'node:net';
import { unknownAddress } from '#common/http/proxy-protocol';
import { parseAddressRange } from '#common/http/trusted-proxies';

const bare = (text: string): string => text.trim().replace(/^\[(.*)\]|%[^/]*/g, '$1');
const familyOf = (address: string) => (isIP(address) === 4 ? 'ipv4' : 'ipv6');

/** `wanted` is an IP address or a network in CIDR notation. Any other text is refused. */
export function addressMatcher(wanted: string): (logged: string) => boolean {
  if (wanted === unknownAddress) return (logged) => logged === wanted;
  const { address, bits } = parseAddressRange(bare(bare(wanted)));
  const network = new BlockList();
  network.addSubnet(address, bits, familyOf(address));
  const known = new Map<string, boolean>();
  return (logged) =>
    known.getOrInsertComputed(logged, () => network.check(bare(logged), familyOf(bare(logged))));
}
