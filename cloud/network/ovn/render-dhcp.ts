/** Renders DHCP options: one row per subnet, and one per port with extra options. */

import type { Subnet } from '../model/document.ts';
import type { Network, Port } from '../model/documents.ts';
import type { Desired } from './desired.ts';
import { dhcpOption } from './dhcp-options.ts';
import type { RenderOptions } from './render-options.ts';

export const dhcpKey = (subnet: Subnet) => `dhcp ${subnet.id}`;

const metadataAddress = '169.254.169.254';

const macFrom = (id: string) =>
  `fa:16:3e:${id.replaceAll('-', '').slice(0, 6).match(/../g)?.join(':')}`;

const held = new WeakMap<Desired, Map<string, Record<string, string>>>();

export function renderDhcp(
  desired: Desired,
  network: Network,
  subnets: readonly Subnet[],
  ports: readonly Port[],
  options: RenderOptions,
): void {
  if (network['router:external']) return;
  const service = ports.find((port) => port.device_owner === 'network:distributed');
  const known = held.getOrInsertComputed(desired, () => new Map());
  for (const subnet of subnets) {
    if (!subnet.enable_dhcp) continue;
    const subject = { kind: 'subnet', id: subnet.id } as const;
    desired.of(subject, () => {
      const own =
        subnet.ip_version === 4
          ? fourOptions(network, subnet, service, options)
          : sixOptions(subnet, options);
      known.set(subnet.id, own);
      const columns = { cidr: subnet.cidr, options: { map: own } };
      desired.add('DHCP_Options', dhcpKey(subnet), columns, subject);
    });
  }
}

function fourOptions(
  network: Network,
  subnet: Subnet,
  service: Port | undefined,
  options: RenderOptions,
): Record<string, string> {
  const metadata = service?.fixed_ips.find((fixed) => fixed.subnet_id === subnet.id)?.ip_address;
  const { gateway_ip: gateway } = subnet;
  const servers = nameServers(subnet, options);
  const routes = [
    ...(metadata === undefined ? [] : [`${metadataAddress}/32,${metadata}`]),
    ...subnet.host_routes.map(({ destination, nexthop }) => `${destination},${nexthop}`),
  ];
  // A client that accepts classless routes ignores the router option, so add the default route.
  if (gateway !== null && routes.length > 0) routes.push(`0.0.0.0/0,${gateway}`);
  const domain = network.dns_domain || options.dnsDomain;
  return {
    server_id: gateway ?? metadata ?? subnet.allocation_pools[0]?.start ?? '',
    server_mac: macFrom(subnet.id),
    lease_time: String(options.dhcpLeaseS),
    mtu: String(network.mtu),
    ...(gateway === null ? {} : { router: gateway }),
    ...(servers.length === 0 ? {} : { dns_server: `{${servers.join(', ')}}` }),
    ...(routes.length === 0 ? {} : { classless_static_route: `{${routes.join(', ')}}` }),
    ...(domain === '' ? {} : { domain_name: `"${domain.replace(/\.$/, '')}"` }),
  };
}

function sixOptions(subnet: Subnet, options: RenderOptions): Record<string, string> {
  const servers = nameServers(subnet, options);
  return {
    server_id: macFrom(subnet.id),
    ...(servers.length === 0 ? {} : { dns_server: `{${servers.join(', ')}}` }),
    ...(subnet.ipv6_address_mode === 'dhcpv6-stateful' ? {} : { dhcpv6_stateless: 'true' }),
  };
}

/** Only servers of the subnet's IP version. `0.0.0.0` or `::` disables the cloud's default. */
function nameServers(subnet: Subnet, options: RenderOptions): string[] {
  const { dns_nameservers: own, ip_version: version } = subnet;
  return (own.length > 0 ? own : options.dnsServers).filter(
    (one) => one.includes(':') === (version === 6) && one !== '0.0.0.0' && one !== '::',
  );
}

export function extraOptions(desired: Desired, subnet: Subnet, port: Port): string | undefined {
  const extra = port.extra_dhcp_opts
    .filter((one) => one.ip_version === subnet.ip_version)
    .flatMap((one) => {
      const written = dhcpOption(subnet.ip_version === 6 ? 6 : 4, one.opt_name, one.opt_value);
      return written === undefined ? [] : [written];
    });
  if (extra.length === 0) return undefined;
  const base = held.get(desired)?.get(subnet.id) ?? {};
  const columns = {
    cidr: subnet.cidr,
    options: { map: { ...base, ...Object.fromEntries(extra) } },
  };
  const subject = { kind: 'port', id: port.id } as const;
  return desired.add('DHCP_Options', `dhcp ${subnet.id} ${port.id}`, columns, subject);
}
