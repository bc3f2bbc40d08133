/**
 * Firewall groups as ACLs that only block, so they never open what a security group or another
 * firewall closes. By priority:
 *
 *  1. blocked TCP, UDP and ICMP;
 *  2. a copy of the security groups' ACLs, which decides all other TCP, UDP and ICMP;
 *  3. blocked packets of the remaining protocols, which OVN could otherwise match only by listing
 *     all 253;
 *  4. the security groups.
 */

import { versionOf } from '../addresses/ip.ts';
import type { Port } from '../model/documents.ts';
import type { Desired, DesiredRow } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import { groupName } from '../ovn/render-groups.ts';
import type { Value } from '../ovsdb/values.ts';
import type { Tenancy } from '../tenancy/tenancy.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import { type FirewallGroup, isEnforced } from './documents.ts';
import { filtersOf } from './filters.ts';
import { type Block, blocksOf } from './matches.ts';
import { type Direction, exemptionsOf, type Scope, scopesOf } from './scopes.ts';

const priorities = { named: 2_000, unguarded: 1_100, remaining: 1_010 };
/** Conjunctions of one priority share flows, whose actions must fit one OpenFlow message. */
const prioritySpread = 90;
/** Lifts the ACLs of security groups just above `priorities.unguarded`. */
const copyOffset = 100;
const namedProtocols = '(tcp || udp || icmp)';
const sides = {
  ingress: { direction: 'to-lport', port: 'outport', router: 'eth.src' },
  egress: { direction: 'from-lport', port: 'inport', router: 'eth.dst' },
} as const;

type Acls = ReadonlyMap<string, DesiredRow['columns']>;

/** VIPs and other projects' routers are filtered too, though without connection tracking. */
const filteredTypes: readonly unknown[] = ['', 'router'];

export function renderFirewalls(desired: Desired, model: Model, tenancy: Tenancy): void {
  const filtered = new Set<string>();
  for (const group of [...model.firewall_group.values()].filter(isEnforced))
    for (const scope of scopesOf(model, tenancy, group)) {
      const subject = { kind: 'firewall_group', id: group.id } as const;
      for (const side of ['ingress', 'egress'] as const) {
        const ports = scope.filtered[side]
          .map(({ id }) => `port ${id}`)
          .filter((key) => filteredTypes.includes(desired.rows.get(key)?.columns.type));
        if (ports.length === 0) continue;
        for (const key of ports) filtered.add(key);
        const name = groupName(`fw-${side}-${scope.id}`);
        addGroup(
          desired,
          { name, ports, subject },
          aclsOf(desired, model, { group, scope, side, name }),
        );
      }
      renderGuards(desired, scope, subject);
    }
  if (filtered.size > 0) copySecurityGroups(desired, filtered);
}

interface Enforcement {
  readonly group: FirewallGroup;
  readonly scope: Scope;
  readonly side: Direction;
  /** Of its port group. */
  readonly name: string;
}

function aclsOf(desired: Desired, model: Model, enforcement: Enforcement): Acls {
  const { scope, side } = enforcement;
  const senders = sendersOf(desired, model, scope);
  const routers = {
    ingress: { 4: senders, 6: senders },
    egress: { 4: entrancesOf(scope, 4), 6: entrancesOf(scope, 6) },
  }[side];
  // A connection's first packet is checked before its VIP is translated, and all others after.
  const isBalanced =
    side === 'egress' &&
    scope.filtered.egress.some(
      ({ network_id }) =>
        refsOf(desired.rows.get(`network ${network_id}`)?.columns.load_balancer).length > 0,
    );
  const acls = new Map<string, DesiredRow['columns']>();
  for (const block of blocked(desired, model, enforcement)) {
    const acl = aclOf(block, enforcement, routers[block.ip_version]);
    acls.set(block.digest, acl);
    if (isBalanced && (block.protocol === 'tcp' || block.protocol === 'udp'))
      acls.set(`${block.digest} balanced`, {
        ...acl,
        options: { map: { 'apply-after-lb': 'true' } },
      });
  }
  return acls;
}

function blocked(
  desired: Desired,
  model: Model,
  { group, scope, side }: Enforcement,
): readonly Block[] {
  const policy = model.firewall_policy.get(group[`${side}_firewall_policy_id`] ?? '');
  const filters = group.admin_state_up ? filtersOf(model, policy) : [];
  const blocks = blocksOf(group, `${scope.id} ${side}`, [...exemptionsOf(scope, side), ...filters]);
  if (blocks !== undefined) return blocks;
  // The API accepted the policy, but the subnets or groups that it depends on have grown since.
  desired.unrendered.push({
    subject: { kind: 'firewall_group', id: group.id },
    reason: `The ${side} policy has become too complex, so all ${side} traffic is denied. Remove overlapping rules.`,
  });
  return blocksOf(group, 'closed', []) ?? [];
}

/**
 * A routed frame crosses a physical network with its host's MAC. The receiving host restores that
 * of any one router on the network.
 */
function sendersOf(desired: Desired, model: Model, { interfaces, neighbors }: Scope): Port[] {
  if (interfaces.length === 0) return [];
  const others = neighbors.filter(
    ({ id, network_id }) =>
      desired.rows.get(`port ${id}`)?.columns.type === 'router' &&
      model.network.get(network_id)?.['provider:physical_network'] != null,
  );
  return [...new Set([...interfaces, ...others])];
}

/** A router forwards IPv4 that is sent to its IPv6 interface on the network, and vice versa. */
function entrancesOf({ interfaces, neighbors }: Scope, version: 4 | 6): Port[] {
  const others = neighbors.filter(
    (one) =>
      isRouterPort(one) &&
      one.device_id === interfaces[0]?.device_id &&
      !one.fixed_ips.some(({ ip_address }) => versionOf(ip_address) === version),
  );
  return [...new Set([...interfaces, ...others])];
}

function aclOf(
  { action, protocol, match }: Block,
  { name, scope, side }: Enforcement,
  routers: readonly Port[],
): DesiredRow['columns'] {
  const { direction, port, router } = sides[side];
  const macs = routers.map((one) => one.mac_address).sort();
  const through = macs.length === 0 ? [] : [`${router} == {${macs.join(', ')}}`];
  return {
    direction,
    priority:
      priorities[protocol === null ? 'remaining' : 'named'] +
      (Number.parseInt(scope.id.slice(-6), 16) % prioritySpread),
    match: [`${port} == @${name}`, ...through, match].join(' && '),
    action: action === 'deny' ? 'drop' : 'reject',
  };
}

/** Blocks two policy bypasses: multicast MACs, and inside source addresses from outside. */
function renderGuards(desired: Desired, scope: Scope, subject: DesiredRow['subject']): void {
  const guard = (kind: string, portIds: readonly string[], matches: readonly string[]): void => {
    if (portIds.length === 0 || matches.length === 0) return;
    const name = groupName(`fw-${kind}-${scope.id}`);
    const drop = { direction: 'to-lport', priority: priorities.named, action: 'drop' };
    const acls = matches.map(
      (match, at) => [`${at}`, { ...drop, match: `outport == @${name} && ${match}` }] as const,
    );
    addGroup(desired, { name, subject, ports: portIds.map((id) => `port ${id}`) }, new Map(acls));
  };
  guard(
    'multicast',
    scope.interfaces.map(({ id }) => id),
    ['eth.mcast && ip'],
  );
  guard(
    'spoofed',
    [scope.id],
    scope.inside.map((prefix) => `ip${versionOf(prefix)}.src == ${prefix}`),
  );
}

const refsOf = (value: Value | undefined): readonly string[] =>
  typeof value === 'object' && 'refs' in value ? value.refs : [];

function copySecurityGroups(desired: Desired, filtered: ReadonlySet<string>): void {
  const groups = [...desired.rows.values()].filter(({ key }) => key.startsWith('group '));
  for (const { columns, subject } of groups) {
    const ports = refsOf(columns.ports).filter((key) => filtered.has(key));
    if (ports.length === 0) continue;
    const name = `fw_${columns.name}`;
    const acls = refsOf(columns.acls).map((key) => {
      const acl = desired.rows.get(key)?.columns;
      const match = `${String(acl?.match).replace(`@${columns.name}`, `@${name}`)} && ${namedProtocols}`;
      return [key, { ...acl, match, priority: Number(acl?.priority) + copyOffset }] as const;
    });
    addGroup(desired, { name, ports, subject }, new Map(acls));
  }
  // Matches only ports without port security. It also enables connection tracking there.
  const name = 'fw_filtered';
  const acls = Object.values(sides).map(({ direction, port }) => {
    const match = `${port} == @${name} && ${namedProtocols}`;
    return [
      direction,
      { direction, match, priority: priorities.unguarded, action: 'allow-related' },
    ] as const;
  });
  addGroup(desired, { name, ports: [...filtered], subject: undefined }, new Map(acls));
}

function addGroup(
  desired: Desired,
  {
    name,
    ports,
    subject,
  }: { name: string; ports: readonly string[]; subject: DesiredRow['subject'] },
  acls: Acls,
): void {
  const refs = [...acls].map(([key, acl]) =>
    desired.add('ACL', `firewall ${name} ${key}`, acl, subject),
  );
  desired.add(
    'Port_Group',
    `firewall ${name}`,
    { name, ports: { refs: ports }, acls: { refs } },
    subject,
  );
}
