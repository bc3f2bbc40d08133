/** Networks, ports, security groups and floating IPs. */

import { Collection, type Named } from '../live/collection.ts';
import { call } from './http.ts';
import { compareNetworks } from './network-order.ts';
import { sessionIdOf, unlessStorageOnly } from './session.ts';

export const networkApi = '/api/network/v2.0';

export interface Network extends Named {
  readonly 'router:external': boolean;
  readonly shared: boolean;
  readonly project_id: string;
  readonly is_default?: boolean;
  readonly port_security_enabled: boolean;
  readonly mtu: number;
  readonly subnets: readonly string[];
}

export interface Port extends Named {
  readonly device_id: string;
  readonly device_owner: string;
  readonly network_id: string;
  readonly mac_address: string;
  readonly fixed_ips: readonly { readonly ip_address: string }[];
  readonly security_groups: readonly string[];
  readonly port_security_enabled?: boolean;
}

export interface FloatingIp {
  readonly id: string;
  readonly description: string;
  readonly floating_ip_address: string;
  readonly floating_network_id: string;
  readonly fixed_ip_address: string | null;
  readonly port_id: string | null;
}

export interface Rule {
  readonly id: string;
  readonly direction: string;
  readonly ethertype: string;
  readonly protocol: string | null;
  readonly port_range_min: number | null;
  readonly port_range_max: number | null;
  readonly remote_ip_prefix: string | null;
  readonly remote_group_id: string | null;
  readonly remote_address_group_id?: string | null;
}

export interface SecurityGroup extends Named {
  readonly description: string;
  readonly security_group_rules: readonly Rule[];
}

/** Defaults to the current project, because an administrator would get all projects. */
export async function listNetworking<T>(
  kind: string,
  filter: Readonly<Record<string, string>> = { project_id: sessionIdOf('project') },
): Promise<readonly T[]> {
  const answer = await call<Record<string, readonly T[]>>(
    `${networkApi}/${kind}?${new URLSearchParams(filter)}`,
  );
  return answer[kind.replaceAll('-', '_')] ?? [];
}

/** The project's own networks, then shared and external networks. */
export const networks = new Collection<Network>(async () =>
  (await listNetworking<Network>('networks', {}))
    .filter(
      (network) =>
        network.project_id === sessionIdOf('project') ||
        network.shared ||
        network['router:external'],
    )
    .toSorted(compareNetworks),
);

export const securityGroups = new Collection<SecurityGroup>(
  unlessStorageOnly(() => listNetworking('security-groups')),
);

export const floatingIps = new Collection<FloatingIp>(() => listNetworking('floatingips'));

export const createSecurityGroup = (
  group: Pick<SecurityGroup, 'name' | 'description'>,
): Promise<{ security_group: SecurityGroup }> =>
  call(`${networkApi}/security-groups`, { method: 'POST', body: { security_group: group } });

export const deleteSecurityGroup = (id: string, keepalive = false): Promise<void> =>
  call(`${networkApi}/security-groups/${id}`, { method: 'DELETE', keepalive });

export const addGroupRule = (group: string, rule: Partial<Rule>): Promise<unknown> =>
  call(`${networkApi}/security-group-rules`, {
    method: 'POST',
    body: { security_group_rule: { ...rule, security_group_id: group } },
  });

/** Whether the rule lets TCP connections to the port in, from some or from all addresses. */
export const admits = (rule: Rule, port: number): boolean =>
  rule.direction === 'ingress' &&
  rule.remote_group_id === null &&
  [null, 'tcp', '6'].includes(rule.protocol) &&
  (rule.port_range_min ?? port) <= port &&
  port <= (rule.port_range_max ?? port);

/** The IP versions for which the group does not open the port to all addresses. */
export const closedVersions = (group: SecurityGroup, port: number): readonly string[] =>
  ['IPv4', 'IPv6'].filter((version) =>
    group.security_group_rules.every(
      (rule) =>
        rule.ethertype !== version ||
        !admits(rule, port) ||
        rule.remote_address_group_id ||
        rule.remote_ip_prefix?.endsWith('/0') === false,
    ),
  );

/** One request, so that the port is opened for both IP versions or for neither. */
export async function openPort(group: SecurityGroup, port: number): Promise<void> {
  const security_group_rules = closedVersions(group, port).map((ethertype) => ({
    security_group_id: group.id,
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: port,
    port_range_max: port,
    ethertype,
  }));
  if (security_group_rules.length === 0) return;
  await call(`${networkApi}/security-group-rules`, {
    method: 'POST',
    body: { security_group_rules },
  });
}

export const deleteGroupRule = (id: string): Promise<void> =>
  call(`${networkApi}/security-group-rules/${id}`, { method: 'DELETE' });

export const setPortGroups = (port: string, ids: readonly string[]): Promise<unknown> =>
  call(`${networkApi}/ports/${port}`, { method: 'PUT', body: { port: { security_groups: ids } } });

export const allocateFloatingIp = (network: string, port?: string): Promise<unknown> =>
  call(`${networkApi}/floatingips`, {
    method: 'POST',
    body: { floatingip: { floating_network_id: network, port_id: port } },
  });

/** A null port disassociates the floating IP. */
export const associateFloatingIp = (id: string, port: string | null): Promise<unknown> =>
  call(`${networkApi}/floatingips/${id}`, {
    method: 'PUT',
    body: { floatingip: { port_id: port } },
  });

export const releaseFloatingIp = (id: string): Promise<void> =>
  call(`${networkApi}/floatingips/${id}`, { method: 'DELETE' });
