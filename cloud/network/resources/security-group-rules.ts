/** Rules of security groups. */

import { parseCidr, renderCidr } from '../addresses/ip.ts';
import type { Db, NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import {
  createOnly,
  type Input,
  type Reader,
  readOnly,
  required,
  standardFields,
} from '../model/attributes.ts';
import type { SecurityGroup, SecurityGroupRule } from '../model/documents.ts';
import { notFound } from '../model/not-found.ts';
import { name, oneOf, orNull, text, uuid } from '../model/readers.ts';
import {
  type Resource,
  standardNames,
  type TargetOf,
  type View,
  type WriteContext,
} from '../model/resource.ts';
import { mayUse } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';

export const protocols: Readonly<Record<string, number>> = {
  ah: 51,
  dccp: 33,
  egp: 8,
  esp: 50,
  gre: 47,
  hopopt: 0,
  icmp: 1,
  igmp: 2,
  ip: 0,
  ipip: 4,
  'ipv6-encap': 41,
  'ipv6-frag': 44,
  'ipv6-icmp': 58,
  icmpv6: 58,
  'ipv6-nonxt': 59,
  'ipv6-opts': 60,
  'ipv6-route': 43,
  ospf: 89,
  pgm: 113,
  rsvp: 46,
  sctp: 132,
  tcp: 6,
  udp: 17,
  udplite: 136,
  vrrp: 112,
};

const withPorts = ['tcp', 'udp', 'sctp', 'dccp', 'udplite', '6', '17', '132', '33', '136'];
const icmps = ['icmp', 'ipv6-icmp', 'icmpv6', '1', '58'];

const protocol: Reader = (value) => {
  if (value === null || value === '' || value === 'any') return null;
  const word = String(value).toLowerCase();
  if (/^\d{1,3}$/.test(word) && Number(word) <= 255) return String(Number(word));
  if ((typeof value === 'string' || typeof value === 'number') && Object.hasOwn(protocols, word))
    return word;
  const known = Object.keys(protocols)
    .map((one) => `'${one}'`)
    .join(', ');
  throw fail(
    'security-group-rule-invalid-protocol',
    `Security group rule protocol ${word.slice(0, 64)} not supported. Only protocol values [None, ${known}] and integer representations [0 to 255] are supported.`,
  );
};

const ethertype: Reader = (value) => {
  const word = String(value).toLowerCase();
  if (word === 'ipv4') return 'IPv4';
  if (word === 'ipv6') return 'IPv6';
  throw fail(
    'security-group-rule-invalid-ether-type',
    `Security group rule for ethertype '${word.slice(0, 64)}' not supported. Allowed values are ['IPv4', 'IPv6'].`,
  );
};

const port: Reader = (value) => {
  if (value === null) return null;
  const number = typeof value === 'string' && /^\d{1,6}$/.test(value) ? Number(value) : value;
  if (typeof number === 'number' && Number.isInteger(number) && number >= 0 && number <= 65_535)
    return number;
  throw invalidPort(value);
};

const invalidPort = (value: unknown) =>
  fail('security-group-invalid-port-value', `Invalid value for port ${String(value).slice(0, 64)}`);

/** Host bits are preserved; `normalized_cidr` has none. */
const prefix: Reader = (value) => {
  if (value === null || value === '') return null;
  const cidr = typeof value === 'string' ? parseCidr(value) : undefined;
  if (cidr === undefined)
    throw fail('invalid-input', `The value ${String(value).slice(0, 64)} is not in CIDR format.`, {
      problem: 'value-invalid',
      field: 'remote_ip_prefix',
    });
  return String(value).includes('/') ? value : `${value}/${cidr.prefixLength}`;
};

const attributes = {
  ...standardFields(name),
  name: { ...readOnly(), hidden: true, filter: false },
  security_group_id: required(uuid),
  direction: required(oneOf(['ingress', 'egress'])),
  ethertype: createOnly(ethertype, 'IPv4'),
  protocol: createOnly(protocol, null),
  port_range_min: createOnly(port, null),
  port_range_max: createOnly(port, null),
  remote_ip_prefix: createOnly(prefix, null),
  // Any text is accepted, so that an invalid ID yields 404 as in Neutron.
  remote_group_id: createOnly(orNull(text(255)), null),
  remote_address_group_id: createOnly(orNull(uuid), null),
  normalized_cidr: readOnly(),
};

export const ruleView = (rule: SecurityGroupRule): View => plainView(attributes, rule);

export function securityGroupRules(core: NetworkCore): Resource<'security_group_rule'> {
  return {
    ...standardNames('security_group_rule', '/v2.0/security-group-rules'),
    attributes,
    indexed: { security_group_id: 'security_group_id', remote_group_id: 'remote_group_id' },
    views: async (_, documents) => documents.map(ruleView),
    targets: (db, documents) => groupTargets(core, db, documents),
    create: (tx, values, change) => createRule(core, tx, values, change),
    remove: async (tx, rule) => {
      await core.touch(tx, 'security_group', rule.security_group_id);
      await core.remove(tx, rule);
    },
  };
}

async function groupTargets(
  core: NetworkCore,
  db: Db,
  documents: readonly TargetOf<'security_group_rule'>[],
): Promise<View[]> {
  const ids = documents.map((rule) => String(rule.security_group_id));
  const groups = await core.byId(db, 'security_group', ids);
  return documents.map((rule) => ({
    'security_group:project_id': groups.get(String(rule.security_group_id))?.project_id,
  }));
}

async function createRule(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  { actor }: WriteContext,
): Promise<SecurityGroupRule> {
  const rule = values as unknown as SecurityGroupRule;
  const group = await usableGroup(core, tx, rule.security_group_id, rule.project_id, actor.isAdmin);
  checkPorts(rule);
  checkRemote(rule);
  if (rule.remote_group_id !== null) {
    const remote = await core.find(tx, 'security_group', rule.remote_group_id);
    if (remote === undefined || !(await mayUse(core, tx, remote, 'security_group', actor)))
      throw notFound('security_group', rule.remote_group_id);
  }
  if (rule.remote_address_group_id !== null) {
    const remote = await core.find(tx, 'address_group', rule.remote_address_group_id);
    if (remote === undefined || !(await mayUse(core, tx, remote, 'address_group', actor)))
      throw notFound('address_group', rule.remote_address_group_id);
  }
  await checkNew(core, tx, rule);
  const cidr = rule.remote_ip_prefix === null ? undefined : parseCidr(rule.remote_ip_prefix);
  const created = await core.insert(tx, 'security_group_rule', {
    ...rule,
    protocol: storedProtocol(rule),
    id: core.newId(),
    project_id: group.project_id,
    normalized_cidr: cidr === undefined ? null : renderCidr(cidr),
  });
  await core.count(tx, 'security_group_rule', created);
  await core.touch(tx, 'security_group', group.id);
  return created;
}

/** In an IPv6 rule, every name for ICMP means ICMPv6. */
function storedProtocol({ protocol, ethertype }: SecurityGroupRule): string | null {
  if (ethertype !== 'IPv6') return protocol;
  if (protocol === 'icmp' || protocol === 'icmpv6') return 'ipv6-icmp';
  return protocol === '1' ? '58' : protocol;
}

async function usableGroup(
  core: NetworkCore,
  tx: Tx,
  id: string,
  projectId: string,
  isAdmin: boolean,
): Promise<SecurityGroup> {
  const group = await core.find(tx, 'security_group', id);
  if (group === undefined || (!isAdmin && group.project_id !== projectId))
    throw fail('security-group-not-found', `Security group ${id} does not exist`);
  return group;
}

function checkPorts(rule: SecurityGroupRule): void {
  const { protocol: spec, port_range_min: min, port_range_max: max, ethertype: ether } = rule;
  const sixOnly = [
    'ipv6-encap',
    'ipv6-frag',
    'ipv6-icmp',
    'ipv6-nonxt',
    'ipv6-opts',
    'ipv6-route',
    'icmpv6',
    '41',
    '44',
    '58',
    '59',
    '60',
    '43',
  ];
  if (ether === 'IPv4' && spec !== null && sixOnly.includes(spec))
    throw fail(
      'security-group-ethertype-conflict-with-protocol',
      `Invalid ethertype ${ether} for protocol ${spec}.`,
    );
  if (min === null && max === null) return;
  if (spec === null)
    throw fail(
      'security-group-protocol-required-with-ports',
      'Must also specify protocol if port range is given.',
    );
  if (icmps.includes(spec)) {
    for (const [field, value, what] of [
      ['port_range_min', min, 'type'],
      ['port_range_max', max, 'code'],
    ] as const)
      if (value !== null && value > 255)
        throw fail(
          'security-group-invalid-icmp-value',
          `Invalid value for ICMP ${what} (${field}) ${value}. It must be 0 to 255.`,
        );
    if (min === null)
      throw fail(
        'security-group-missing-icmp-type',
        `ICMP code (port-range-max) ${max} is provided but ICMP type (port-range-min) is missing.`,
      );
    return;
  }
  if (!withPorts.includes(spec))
    throw fail(
      'security-group-invalid-protocol-for-port',
      `Ports cannot be specified for protocol ${spec}. Ports are only supported for [${withPorts.map((one) => `'${one}'`).join(', ')}].`,
    );
  if (min === 0 || max === 0) throw invalidPort(0);
  if (min === null || max === null || min > max)
    throw fail(
      'security-group-invalid-port-range',
      'For TCP/UDP protocols, port_range_min must be <= port_range_max',
    );
}

function checkRemote(rule: SecurityGroupRule): void {
  const input = [rule.remote_group_id, rule.remote_ip_prefix, rule.remote_address_group_id];
  if (input.filter((one) => one !== null).length > 1)
    throw fail(
      'security-group-multiple-remote-entites',
      'Only one of remote_ip_prefix or remote_group_id or remote_address_group_id may be provided.',
    );
  const { remote_ip_prefix: cidr, ethertype: ether } = rule;
  if (cidr !== null && cidr.includes(':') !== (ether === 'IPv6'))
    throw fail(
      'security-group-rule-parameter-conflict',
      `Conflicting value ethertype ${ether} for CIDR ${cidr}`,
    );
}

async function checkNew(core: NetworkCore, tx: Tx, rule: SecurityGroupRule): Promise<void> {
  const present = await core.list(tx, 'security_group_rule', {
    by: { security_group_id: rule.security_group_id },
  });
  const meaning = canonicalRule(rule);
  const same = present.find((one) => canonicalRule(one) === meaning);
  if (same !== undefined)
    throw fail(
      'security-group-rule-exists',
      `Security group rule already exists. Rule id is ${same.id}.`,
    );
}

/** Equal for equivalent rules. A duplicate would keep a port open after one is deleted. */
function canonicalRule(rule: SecurityGroupRule): string {
  const { protocol: name, port_range_min: min, port_range_max: max, remote_ip_prefix } = rule;
  const number = name === null || name === 'ip' ? 'any' : (protocols[name] ?? Number(name));
  const isIcmp = number === 1 || number === 58;
  const cidr = remote_ip_prefix === null ? undefined : parseCidr(remote_ip_prefix);
  const isEverywhere = cidr === undefined || cidr.prefixLength === 0;
  return JSON.stringify([
    ...[rule.direction, rule.ethertype, rule.remote_group_id, rule.remote_address_group_id],
    isEverywhere ? '' : renderCidr(cidr),
    ...(isIcmp ? ['icmp', min, max] : [number, min ?? 1, max ?? 65_535]),
  ]);
}
