/** The DNS records of a network's ports. */
import type { Network, Port } from '../model/documents.ts';

type Named = Pick<
  Port,
  'id' | 'project_id' | 'createdAtUs' | 'dns_name' | 'dns_domain' | 'fixed_ips'
>;

/** On a shared network, a contested name goes to the owner's port, or else the oldest port. */
export function namesOf(
  { project_id: owner, dns_domain: ownDomain }: Pick<Network, 'project_id' | 'dns_domain'>,
  ports: readonly Named[],
  dnsDomain: string,
): Readonly<Record<string, string>> {
  const records = new Map<string, string>();
  const byClaim = (a: Named, b: Named) =>
    Number(b.project_id === owner) - Number(a.project_id === owner) ||
    a.createdAtUs - b.createdAtUs ||
    (a.id < b.id ? -1 : 1);
  for (const port of ports.toSorted(byClaim)) {
    if (port.dns_name === '' || port.fixed_ips.length === 0) continue;
    const addresses = port.fixed_ips.map((fixed) => fixed.ip_address).join(' ');
    const domain = (port.dns_domain || ownDomain || dnsDomain).replace(/\.$/, '');
    for (const name of [port.dns_name, `${port.dns_name}.${domain}`])
      if (!records.has(name)) records.set(name, addresses);
  }
  return Object.fromEntries(records);
}
