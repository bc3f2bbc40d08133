/** Firewall rules. */
import { versionOf } from '../addresses/ip.ts';
import type { Actor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail, invalid } from '../failures.ts';
import { formatValue, InvalidValue, mutable, type Reader, readOnly } from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import { flag, ipOrCidr, oneOf, orNull, toNumber, uuid } from '../model/readers.ts';
import type { Resource } from '../model/resource.ts';
import { plainView } from '../model/views.ts';
import { checkComplexity } from './complexity.ts';
import { type FirewallRule, groupsOf } from './documents.ts';
import { checkReferences, commonAttributes, firewallResource, refuseUsed } from './references.ts';

const lowerCase = (value: unknown): unknown =>
  typeof value === 'string' ? value.toLowerCase() : value;
const protocolNames = new Map<unknown, string>([
  [1, 'icmp'],
  [6, 'tcp'],
  [17, 'udp'],
]);
const protocol = oneOf(
  ['tcp', 'udp', 'icmp'],
  (value) => protocolNames.get(toNumber(value)) ?? lowerCase(value),
);

const portRange: Reader = (value) => {
  const text = formatValue(value);
  const [first = 0, last = first] = /^\d{1,5}(:\d{1,5})?$/.test(text)
    ? text.split(':').map(Number)
    : [];
  if (first < 1 || last < first || last > 65_535)
    throw new InvalidValue(`'${text}' is not a port from 1 to 65535 or a range such as 80:89`);
  return first === last ? `${first}` : `${first}:${last}`;
};

/** Some clients clear an attribute with an empty string. */
const optional = (reader: Reader) =>
  mutable((value) => orNull(reader)(value === '' ? null : value), null);

export const ruleAttributes = {
  ...commonAttributes,
  enabled: mutable(flag, true),
  action: mutable(oneOf(['allow', 'deny', 'reject'], lowerCase), 'deny'),
  ip_version: mutable(oneOf([4, 6], toNumber), 4),
  protocol: optional(protocol),
  source_ip_address: optional(ipOrCidr),
  destination_ip_address: optional(ipOrCidr),
  source_port: optional(portRange),
  destination_port: optional(portRange),
  source_firewall_group_id: optional(uuid),
  destination_firewall_group_id: optional(uuid),
  firewall_policy_id: readOnly({ sort: false }),
};

export function firewallRules(core: NetworkCore): Resource<'firewall_rule'> {
  return {
    ...firewallResource('firewall_rule', 'firewall_rules'),
    attributes: ruleAttributes,
    views: async (db, rules, actor) => {
      const all = await core.list(db, 'firewall_policy', {
        by: { uses: rules.map(({ id }) => id) },
      });
      const policies = all.filter(
        (one) => actor.isAdmin || one.shared || one.project_id === actor.projectId,
      );
      return rules.map((rule) => ({
        ...plainView(ruleAttributes, rule),
        firewall_policy_id: policies
          .filter((one) => one.firewall_rules.includes(rule.id))
          .map(({ id }) => id),
      }));
    },
    create: async (tx, values, { actor }) => {
      const rule = await insertCounted(core, tx, 'firewall_rule', values);
      await check(core, tx, rule, actor);
      return rule;
    },
    update: async (tx, before, values, { actor }) => {
      const rule = await core.update(tx, 'firewall_rule', before, values);
      await check(core, tx, rule, actor);
      await refuseUsed(core, tx, ['firewall_rule', rule], 'update');
      for (const policy of await core.list(tx, 'firewall_policy', { by: { uses: rule.id } })) {
        await checkComplexity(core, tx, policy);
        await core.update(tx, 'firewall_policy', policy, { audited: false });
      }
      return rule;
    },
    remove: async (tx, rule) => {
      await refuseUsed(core, tx, ['firewall_rule', rule], 'delete');
      await core.remove(tx, rule);
    },
  };
}

async function check(core: NetworkCore, tx: Tx, rule: FirewallRule, actor: Actor): Promise<void> {
  for (const end of ['source', 'destination'] as const) {
    if (rule[`${end}_port`] !== null && rule.protocol !== 'tcp' && rule.protocol !== 'udp')
      throw fail(
        rule.protocol === null
          ? 'firewall-rule-with-port-without-protocol-invalid'
          : 'firewall-rule-invalid-icmp-parameter',
        `A firewall rule with a ${end} port requires the protocol tcp or udp.`,
      );
    const address = rule[`${end}_ip_address`];
    if (address === null) continue;
    if (versionOf(address) !== rule.ip_version)
      throw fail(
        'firewall-ip-address-conflict',
        `The ${end} address ${address} does not agree with IP version ${rule.ip_version}.`,
      );
    if (rule[`${end}_firewall_group_id`] !== null)
      throw invalid(`A firewall rule takes a ${end} address or a ${end} firewall group, not both.`);
  }
  await checkReferences(core, tx, {
    user: rule,
    kind: 'firewall_group',
    ids: groupsOf(rule),
    actor,
  });
}
