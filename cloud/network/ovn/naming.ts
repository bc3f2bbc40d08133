/** OVN's notation for subnet addresses, overlay networks and the DNS port. */
import { cidrOf } from '../addresses/ip.ts';
import type { Subnet } from '../model/document.ts';

export const withPrefixLength = (subnet: Pick<Subnet, 'cidr'>, address: string) =>
  `${address}/${cidrOf(subnet.cidr).prefixLength}`;

/** OVN treats each GRE or VXLAN network as a physical network of this name. */
export const overlayName = (type: string, id: number | null) => `${type}-${id}`;

export const dnsPort = 53;
/** The source port that ACLs may see in its place (`../host/flows/dns-guard.ts`). */
export const dnsSubstitutePort = 51;
