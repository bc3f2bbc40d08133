/** Networks, and how servers are reached, as the network API has them. */
import { Collection, type Named } from '../live/collection.ts';
import { call } from './http.ts';
import { beyondStorage } from './session.ts';

const root = '/api/network/v2.0';

export interface Network extends Named {
  readonly 'router:external': boolean;
  readonly shared: boolean;
  readonly project_id: string;
  readonly subnets: readonly string[];
}

export interface Port extends Named {
  readonly device_id: string;
  readonly network_id: string;
  readonly fixed_ips: readonly { readonly ip_address: string }[];
  readonly security_groups: readonly string[];
}

export interface FloatingIp {
  readonly id: string;
  readonly floating_ip_address: string;
  readonly port_id: string | null;
}

export interface Rule {
  readonly id: string;
  readonly direction: 'ingress' | 'egress';
  readonly ethertype: 'IPv4' | 'IPv6';
  readonly protocol: string | null;
  readonly port_range_min: number | null;
  readonly port_range_max: number | null;
  readonly remote_ip_prefix: string | null;
  readonly remote_group_id: string | null;
}

export interface SecurityGroup extends Named {
  readonly security_group_rules: readonly Rule[];
}

export const networks = new Collection<Network>(async () =>
  (await call<{ networks: readonly Network[] }>(`${root}/networks`)).networks.toSorted(
    // What is one's own comes first.
    (a, b) =>
      Number(a['router:external']) - Number(b['router:external']) || a.name.localeCompare(b.name),
  ),
);

export const groups = new Collection<SecurityGroup>(
  beyondStorage(
    async () =>
      (await call<{ security_groups: readonly SecurityGroup[] }>(`${root}/security-groups`))
        .security_groups,
  ),
);

export const floatingIps = new Collection<FloatingIp>(
  async () =>
    (await call<{ floatingips: readonly FloatingIp[] }>(`${root}/floatingips`)).floatingips,
);

export const portsOf = async (serverId: string): Promise<readonly Port[]> =>
  (await call<{ ports: readonly Port[] }>(`${root}/ports?device_id=${serverId}`)).ports;

/** Lets everybody reach a port of the servers in a group. */
export async function openPort(group: string, protocol: string, port: number): Promise<void> {
  const rule = { security_group_id: group, direction: 'ingress', protocol };
  const range = { port_range_min: port, port_range_max: port };
  for (const ethertype of ['IPv4', 'IPv6'])
    await call(`${root}/security-group-rules`, {
      method: 'POST',
      body: { security_group_rule: { ...rule, ...range, ethertype } },
    });
  groups.touch();
}

export async function closePort(rules: readonly string[]): Promise<void> {
  for (const id of rules) await call(`${root}/security-group-rules/${id}`, { method: 'DELETE' });
  groups.touch();
}

/** An address of the outer network that leads to this port. */
export async function addFloatingIp(port: string, network: string): Promise<void> {
  const floatingip = { floating_network_id: network, port_id: port };
  await call(`${root}/floatingips`, { method: 'POST', body: { floatingip } });
  floatingIps.touch();
}

export async function releaseFloatingIp(id: string): Promise<void> {
  await call(`${root}/floatingips/${id}`, { method: 'DELETE' });
  floatingIps.touch();
}
