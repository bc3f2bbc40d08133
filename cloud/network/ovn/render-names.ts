/** The DNS records of a network's ports, which OVN serves on each host. */
import type { Network, Port } from '../model/documents.ts';
import type { Desired } from './desired.ts';

type Named = Pick<
  Port,
  'id' | 'project_id' | 'createdAtUs' | 'namedAtUs' | 'dns_name' | 'dns_domain' | 'fixed_ips'
>;

export function renderNames(
  desired: Desired,
  network: Network,
  ports: readonly Port[],
  dnsDomain: string,
): string[] {
  const records = namesOf(network, ports, dnsDomain);
  if (Object.keys(records).length === 0) return [];
  const subject = { kind: 'network', id: network.id } as const;
  return [desired.add('DNS', `names ${network.id}`, { records: { map: records } }, subject)];
}

/**
 * OVN answers for these names whichever server a guest asks, so other projects' ports get names
 * only in the network's domain. A contested name goes to the owner, or else to its first holder.
 */
export function namesOf(
  { project_id: owner, dns_domain: ownDomain }: Pick<Network, 'project_id' | 'dns_domain'>,
  ports: readonly Named[],
  dnsDomain: string,
): Readonly<Record<string, string>> {
  const records = new Map<string, string>();
  const byClaim = (a: Named, b: Named) =>
    Number(b.project_id === owner) - Number(a.project_id === owner) ||
    (a.namedAtUs ?? a.createdAtUs) - (b.namedAtUs ?? b.createdAtUs) ||
    (a.id < b.id ? -1 : 1);
  for (const port of ports.toSorted(byClaim)) {
    if (port.dns_name === '' || port.fixed_ips.length === 0) continue;
    const addresses = port.fixed_ips.map((fixed) => fixed.ip_address).join(' ');
    const isOwn = port.project_id === owner;
    const domain = ((isOwn && port.dns_domain) || ownDomain || dnsDomain).replace(/\.$/, '');
    const isLocal = !port.dns_name.includes('.') || port.dns_name.endsWith(`.${domain}`);
    for (const name of [...(isOwn || isLocal ? [port.dns_name] : []), `${port.dns_name}.${domain}`])
      if (!records.has(name)) records.set(name, addresses);
  }
  return Object.fromEntries(records);
}
