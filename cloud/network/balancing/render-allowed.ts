/** A frontend's allowed CIDRs, as ACLs that drop other clients before the VIP is translated. */
import { type Cidr, cidrAt, cidrOf, overlaps, renderCidr, versionOf } from '../addresses/ip.ts';
import type { Desired } from '../ovn/desired.ts';
import { groupName } from '../ovn/render-groups.ts';
import type { BalancedVip } from './interface.ts';
import type { BalancerSite } from './render-balancers.ts';

/** Higher than the priorities of security group ACLs. */
const priority = 1_500;

export function renderAllowed(desired: Desired, vip: BalancedVip, site: BalancerSite): void {
  const subject = { kind: 'balancer', id: vip.id } as const;
  const version = versionOf(vip.address);
  const name = groupName(`${vip.id}-${site.name}`);
  const acls = vip.frontends.flatMap(({ id, protocol, port, allowedCidrs }) => {
    if (allowedCidrs.length === 0) return [];
    const denied = without(cidrAt(version, 0n, 0), allowedCidrs.map(cidrOf)).map(renderCidr);
    if (denied.length === 0) return [];
    const match = [
      // Other tenants share the external network.
      ...(site.isRouter ? [`outport == @${name}`] : []),
      `ip${version}.dst == {${site.addresses.join(', ')}}`,
      `${protocol}.dst == ${port}`,
      `ip${version}.src == {${denied.join(', ')}}`,
    ].join(' && ');
    const direction = site.isRouter ? 'to-lport' : 'from-lport';
    return desired.add(
      'ACL',
      `allowed ${id} ${site.name}`,
      { direction, priority, match, action: 'drop' },
      subject,
    );
  });
  if (acls.length === 0) return;
  const columns = { name, ports: { refs: site.portKeys }, acls: { refs: acls } };
  desired.add('Port_Group', `allowed ${vip.id} ${site.name}`, columns, subject);
}

/** Computes the complement here, because OVN expands a negated set into a cross product. */
function without(whole: Cidr, holes: readonly Cidr[]): Cidr[] {
  const inside = holes.filter((hole) => overlaps(whole, hole));
  if (inside.length === 0) return [whole];
  if (inside.some((hole) => hole.prefixLength <= whole.prefixLength)) return [];
  return [whole.first, whole.last].flatMap((end) =>
    without(cidrAt(whole.version, end, whole.prefixLength + 1), inside),
  );
}
