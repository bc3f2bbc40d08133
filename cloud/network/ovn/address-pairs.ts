/** Allowed address pairs of a network's ports, in the form that OVN needs. */
import type { Port } from '../model/documents.ts';

export function pairsOf(port: Port): string[] {
  const byMac = new Map<string, string[]>();
  for (const { ip_address, mac_address = port.mac_address } of port.allowed_address_pairs)
    byMac.getOrInsert(mac_address, []).push(ip_address);
  return [...byMac].map(([mac, ips]) => [mac, ...ips].join(' '));
}

export class AddressPairs {
  private readonly byAddress = new Map<string, Set<string>>();
  private readonly byMac = new Map<string, Set<string>>();

  constructor(ports: readonly Port[]) {
    for (const port of ports)
      for (const { ip_address, mac_address = port.mac_address } of port.allowed_address_pairs) {
        note(this.byAddress, ip_address.replace(/\/(32|128)$/, ''), port.id);
        note(this.byMac, mac_address, port.id);
      }
  }

  /** Ports that list exactly this address. A wider prefix does not identify a holder. */
  holdersOf(address: string): string[] {
    return [...(this.byAddress.get(address) ?? [])].sort();
  }

  /**
   * Additional MACs that are delivered to this port. A shared MAC, such as VRRP's, must reach all
   * its ports, and OVN floods only unknown MACs, to the ports with the address `unknown`.
   */
  macsOf(port: Port): string[] {
    const own = port.allowed_address_pairs
      .map(({ mac_address = port.mac_address }) => mac_address)
      .filter((mac) => mac !== port.mac_address);
    return own.map((mac) => ((this.byMac.get(mac)?.size ?? 0) > 1 ? 'unknown' : mac));
  }
}

function note(known: Map<string, Set<string>>, key: string, id: string): void {
  const held = known.get(key) ?? new Set();
  known.set(key, held.add(id));
}
