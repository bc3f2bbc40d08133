/** Renders security groups as port groups with ACLs, above a default drop. */

import type { AddressGroup, Port, SecurityGroup, SecurityGroupRule } from '../model/documents.ts';
import { protocols } from '../resources/security-group-rules.ts';
import type { Tenancy } from '../tenancy/tenancy.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import type { Desired } from './desired.ts';
import type { Model } from './model.ts';

const dropGroup = 'pileus_drop';
export const allowPriority = 1_002;
const forgePriority = 1_003;
export const dropPriority = 1_001;

export const groupName = (id: string) => `pg_${id.replaceAll('-', '_')}`;
const addressSet = (version: 4 | 6, id: string) => `as_ip${version}_${id.replaceAll('-', '_')}`;

/** As in Neutron, a network's own ports are trusted, unless they were given a group. */
const isSecured = (port: Port): boolean =>
  port.port_security_enabled &&
  (!port.device_owner.startsWith('network:') ||
    (port.security_groups.length > 0 && !isRouterPort(port)));

export function renderGroups(desired: Desired, model: Model, tenancy: Tenancy): void {
  // Clients never cross the port of a VIP, so `balancing/barriers.ts` enforces its groups.
  const guarded = [...model.port.values()].filter(
    (port) => isSecured(port) && !tenancy.isVip(port),
  );
  const members = new Map<string, Port[]>();
  for (const port of guarded)
    for (const id of port.security_groups) members.getOrInsert(id, []).push(port);
  const rules = Map.groupBy(model.security_group_rule.values(), (rule) => rule.security_group_id);
  renderDrop(desired, guarded);
  for (const group of model.address_group.values()) renderAddresses(desired, group);
  for (const group of model.security_group.values())
    renderGroup(desired, group, members.get(group.id) ?? [], rules.get(group.id) ?? []);
}

function renderGroup(
  desired: Desired,
  group: SecurityGroup,
  members: readonly Port[],
  rules: readonly SecurityGroupRule[],
): void {
  const acls = rules.flatMap(
    (rule) =>
      desired.of({ kind: 'security_group_rule', id: rule.id }, () =>
        renderRule(desired, group, rule),
      ) ?? [],
  );
  const columns = {
    name: groupName(group.id),
    ports: { refs: members.map((port) => `port ${port.id}`) },
    acls: { refs: acls },
  };
  const subject = { kind: 'security_group', id: group.id } as const;
  desired.add('Port_Group', `group ${group.id}`, columns, subject);
}

/** The default drop, and ACLs that keep every guest from acting as a DHCP server or router. */
function renderDrop(desired: Desired, guarded: readonly Port[]): void {
  const from = `inport == @${dropGroup}`;
  const to = `outport == @${dropGroup}`;
  const udp = (ip: string, sourcePort: number, destinationPort: number) =>
    `${from} && ${ip} && udp.src == ${sourcePort} && udp.dst == ${destinationPort}`;
  const acl = (name: string, direction: string, priority: number, match: string, action: string) =>
    desired.add('ACL', `acl drop ${name}`, {
      direction,
      priority,
      match,
      action,
      options: { map: {} },
    });
  desired.add('Port_Group', 'group drop', {
    name: dropGroup,
    ports: { refs: guarded.map((port) => `port ${port.id}`) },
    acls: {
      refs: [
        acl('in', 'to-lport', dropPriority, `${to} && ip`, 'drop'),
        acl('out', 'from-lport', dropPriority, `${from} && ip`, 'drop'),
        acl('dhcp', 'from-lport', allowPriority, udp('ip4', 68, 67), 'allow'),
        acl('dhcp6', 'from-lport', allowPriority, udp('ip6', 546, 547), 'allow'),
        acl('dhcp server', 'from-lport', forgePriority, udp('ip4', 67, 68), 'drop'),
        acl('dhcp6 server', 'from-lport', forgePriority, udp('ip6', 547, 546), 'drop'),
      ],
    },
  });
}

function renderAddresses(desired: Desired, group: AddressGroup): void {
  for (const version of [4, 6] as const)
    desired.add(
      'Address_Set',
      `addresses ${version} ${group.id}`,
      {
        name: addressSet(version, group.id),
        addresses: { set: group.addresses.filter((one) => one.includes(':') === (version === 6)) },
      },
      { kind: 'address_group', id: group.id },
    );
}

function renderRule(desired: Desired, group: SecurityGroup, rule: SecurityGroupRule): string {
  const inward = rule.direction === 'ingress';
  const columns = {
    direction: inward ? 'to-lport' : 'from-lport',
    priority: allowPriority,
    match: matchOf(group, rule, inward),
    action: group.stateful ? 'allow-related' : 'allow-stateless',
    options: { map: {} },
  };
  const subject = { kind: 'security_group_rule', id: rule.id } as const;
  return desired.add('ACL', `acl ${rule.id}`, columns, subject);
}

function matchOf(group: SecurityGroup, rule: SecurityGroupRule, inward: boolean): string {
  const version = rule.ethertype === 'IPv4' ? 4 : 6;
  const port = `${inward ? 'outport' : 'inport'} == @${groupName(group.id)}`;
  const far = `ip${version}.${inward ? 'src' : 'dst'}`;
  const parts = [port, `ip${version}`];
  if (rule.remote_group_id !== null)
    parts.push(`${far} == $${groupName(rule.remote_group_id)}_ip${version}`);
  else if (rule.remote_address_group_id !== null)
    parts.push(`${far} == $${addressSet(version, rule.remote_address_group_id)}`);
  else if (rule.normalized_cidr !== null && !rule.normalized_cidr.endsWith('/0'))
    parts.push(`${far} == ${rule.normalized_cidr}`);
  return [...parts, ...protocolOf(rule, version)].join(' && ');
}

/** Null for all protocols. */
export function protocolNumberOf({ protocol }: SecurityGroupRule): number | null {
  if (protocol === null || protocol === 'ip') return null;
  return /^\d+$/.test(protocol) ? Number(protocol) : (protocols[protocol] ?? 0);
}

function protocolOf(rule: SecurityGroupRule, version: 4 | 6): string[] {
  const { port_range_min: min, port_range_max: max } = rule;
  const number = protocolNumberOf(rule);
  if (number === null) return [];
  if (number === 1 || number === 58) {
    const icmp = version === 4 ? 'icmp4' : 'icmp6';
    const type = min === null ? [] : [`${icmp}.type == ${min}`];
    return [icmp, ...type, ...(max === null ? [] : [`${icmp}.code == ${max}`])];
  }
  const name = ({ 6: 'tcp', 17: 'udp', 132: 'sctp' } as Readonly<Record<number, string>>)[number];
  if (name === undefined) return [`ip.proto == ${number}`];
  if (min === null || max === null || (min === 1 && max === 65_535)) return [name];
  return [
    name,
    ...(min === max
      ? [`${name}.dst == ${min}`]
      : [`${name}.dst >= ${min}`, `${name}.dst <= ${max}`]),
  ];
}
