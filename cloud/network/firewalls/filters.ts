/** A policy's rules as the compiler's input. */
import { cidrOf } from '../addresses/ip.ts';
import type { Model } from '../ovn/model.ts';
import { dnsPort, dnsSubstitutePort } from '../ovn/naming.ts';
import type { Filter } from './compile.ts';
import type { FirewallPolicy, FirewallRule } from './documents.ts';
import type { Range } from './ranges.ts';

export type RuleModel = Pick<Model, 'firewall_rule' | 'firewall_group' | 'port'>;

export function filtersOf(model: RuleModel, policy: FirewallPolicy | undefined): Filter[] {
  return (policy?.firewall_rules ?? []).flatMap((id) => {
    const rule = model.firewall_rule.get(id);
    if (rule?.enabled !== true) return [];
    const { action, ip_version, protocol } = rule;
    const addresses = (prefix: string | null, groupId: string | null): Range[] | undefined => {
      if (groupId === null)
        return prefix === null || prefix.endsWith('/0') ? undefined : [cidrOf(prefix)];
      return (model.firewall_group.get(groupId)?.ports ?? [])
        .flatMap((portId) => model.port.get(portId)?.fixed_ips ?? [])
        .map(({ ip_address }) => cidrOf(ip_address))
        .filter(({ version }) => version === ip_version);
    };
    return {
      action,
      ip_version,
      protocol,
      source: addresses(rule.source_ip_address, rule.source_firewall_group_id),
      destination: addresses(rule.destination_ip_address, rule.destination_firewall_group_id),
      sourcePort: sourcePortsOf(rule),
      destinationPort: portsOf(rule.destination_port),
    };
  });
}

/** UDP from port 53 may carry the substitute port, so a rule matches both ports or neither. */
export function sourcePortsOf(
  rule: Pick<FirewallRule, 'protocol' | 'source_port'>,
): Range[] | undefined {
  const ranges = portsOf(rule.source_port);
  if (rule.protocol !== 'udp') return ranges;
  const [dns, substitute] = [BigInt(dnsPort), BigInt(dnsSubstitutePort)];
  return ranges?.flatMap((range) => {
    const has = (port: bigint): boolean => range.first <= port && port <= range.last;
    if (has(dns) === has(substitute)) return [range];
    if (has(dns)) return [{ first: substitute, last: substitute }, range];
    return [
      { first: range.first, last: substitute - 1n },
      { first: substitute + 1n, last: range.last },
    ].filter(({ first, last }) => first <= last);
  });
}

export function portsOf(range: string | null): Range[] | undefined {
  if (range === null) return undefined;
  const [first = 0n, last = first] = range.split(':').map(BigInt);
  return [{ first, last }];
}
