/** API coverage of Neutron 2.0, from the route table and the list of absent features. */

import { unsupportedRules } from '../../cloud/network/resources/qos.ts';
import { unimplemented } from '../../cloud/network/resources/unimplemented.ts';
import type { Caller, Route } from '../../core/api/index.ts';

const notes: Readonly<Record<string, string>> = {
  'POST /networks': 'flat, vlan, geneve, vxlan, gre; one segment (`segments` is refused)',
  'PUT /networks/:id':
    '`provider:segmentation_id` while no port is in use; the other provider attributes are immutable',
  'POST /routers': 'ha=True, distributed=True and enable_ndp_proxy=True answer 501',
  'PUT /routers/:id': 'ha=True, distributed=True and enable_ndp_proxy=True answer 501',
  'POST /floatingips/:floatingip_id/port_forwardings': 'tcp and udp, ranges up to 100 ports',
  'POST /ports':
    'an extra DHCP option that OVN cannot send is stored and ignored, as in Neutron; a malformed value of a basic option, such as `mtu` or `router`, is refused',
  'POST /fwaas/firewall_groups': 'stateful; new ports do not join the `default` group',
  'POST /fwaas/firewall_policies':
    'at most 100 rules, within a [budget of flows](user/firewalls.md#limits)',
  'POST /taas/tap_services':
    'an extension: a [detector](user/intrusion-detection.md) in place of `port_id`',
  'POST /taas/tap_flows': '`vlan_filter` answers 501',
  'GET /taas/tap_alerts': 'an extension: the alerts of detectors',
  'POST /vpn/ikepolicies': 'aggressive mode, AES-CTR and AES-CMAC answer 501',
  'POST /vpn/ipsecpolicies': 'AH, transport mode, AES-CTR and AES-CMAC answer 501',
  'POST /vpn/endpoint-groups': 'the types `subnet` and `cidr`',
  'POST /vpn/vpnservices': 'has an external IPv4 address of its own; `flavor_id` answers 501',
  'POST /vpn/ipsec-site-connections':
    'ESP in UDP only; a `peer_address` that is a host name or an IPv6 address answers 501',
  'POST /vpn/remote-users': 'an extension: [WireGuard](user/vpn.md#remote-users)',
  'POST /rbac-policies': 'only administrators share with all projects',
  'GET /networks/:id/dhcp-agents': 'always empty: OVN answers DHCP on each host',
  'GET /service-providers': 'always empty: OVN is the only provider',
};

const refused: Readonly<Record<string, string>> = {
  'PUT /agents/:id': '400: agents reflect OVN chassis and are read-only',
  'DELETE /agents/:id': '400: agents reflect OVN chassis and are read-only',
};

/** Routes of the API reference that return 404 here. */
const unknown: readonly string[] = [
  'dhcp-agents and l3-agents schedulers (/agents/:id/dhcp-networks, l3-routers; /routers/:id/l3-agents)',
  'routers/:id/conntrack_helpers',
  'ports/:id/bindings (multiple bindings)',
  'ports/:id/add_allowed_address_pairs, remove_allowed_address_pairs',
  'default-security-group-rules',
  'routers/:id/add_external_gateways, update_external_gateways, remove_external_gateways',
];

export function networkRows(routes: readonly Route<Caller>[]): string[][] {
  const prefix = '/v2.0';
  const rows: string[][] = [];
  for (const { method, path } of routes) {
    if (!path.startsWith(prefix) || path === prefix) continue;
    const short = path.slice(prefix.length);
    const operation = `${method} ${short}`;
    const what = unimplemented[short.slice(1)];
    const rule = unsupportedRules.find((type) => short.endsWith(`/${type}_rules`));
    if (what !== undefined) rows.push([`\`${operation}\``, 'refused', `501: ${what}`]);
    else if (rule !== undefined) rows.push([`\`${operation}\``, 'refused', '501']);
    else if (refused[operation] !== undefined)
      rows.push([`\`${operation}\``, 'refused', refused[operation]]);
    else rows.push([`\`${operation}\``, 'works', notes[operation] ?? '']);
  }
  for (const operation of unknown) rows.push([operation, 'missing', '404']);
  return rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
