/** The stored resources of FWaaS v2. */
import type { Document } from '../model/document.ts';

export interface FirewallRule extends Document {
  readonly shared: boolean;
  readonly enabled: boolean;
  readonly action: 'allow' | 'deny' | 'reject';
  readonly ip_version: 4 | 6;
  readonly protocol: 'tcp' | 'udp' | 'icmp' | null;
  readonly source_ip_address: string | null;
  readonly destination_ip_address: string | null;
  /** `80` or `80:89` */
  readonly source_port: string | null;
  readonly destination_port: string | null;
  readonly source_firewall_group_id: string | null;
  readonly destination_firewall_group_id: string | null;
}

export interface FirewallPolicy extends Document {
  readonly shared: boolean;
  readonly audited: boolean;
  readonly firewall_rules: readonly string[];
}

export interface FirewallGroup extends Document {
  readonly shared: boolean;
  readonly admin_state_up: boolean;
  readonly ingress_firewall_policy_id: string | null;
  readonly egress_firewall_policy_id: string | null;
  readonly ports: readonly string[];
}

export interface FirewallKinds {
  firewall_rule: FirewallRule;
  firewall_policy: FirewallPolicy;
  firewall_group: FirewallGroup;
}

export const firewallKinds = ['firewall_rule', 'firewall_policy', 'firewall_group'] as const;

const present = (...ids: readonly (string | null)[]): string[] =>
  [...new Set(ids)].filter((id) => id !== null);

export const policiesOf = (group: FirewallGroup): string[] =>
  present(group.ingress_firewall_policy_id, group.egress_firewall_policy_id);

export const groupsOf = (rule: FirewallRule): string[] =>
  present(rule.source_firewall_group_id, rule.destination_firewall_group_id);

export const isEnforced = (group: FirewallGroup): boolean =>
  group.ports.length > 0 && policiesOf(group).length > 0;

const lookups = (shared: boolean, uses: readonly string[]) => ({
  uses,
  shared: shared ? 'true' : null,
});

export const firewallLookups = {
  firewall_rule: (rule: FirewallRule) => lookups(rule.shared, groupsOf(rule)),
  firewall_policy: (policy: FirewallPolicy) => lookups(policy.shared, policy.firewall_rules),
  firewall_group: (group: FirewallGroup) =>
    lookups(group.shared, [...policiesOf(group), ...group.ports]),
};

const missing = (what: string) => (id: string) => `Firewall ${what} ${id} could not be found.`;

export const firewallNotFound = {
  firewall_rule: ['firewall-rule-not-found', missing('rule')],
  firewall_policy: ['firewall-policy-not-found', missing('policy')],
  firewall_group: ['firewall-group-not-found', missing('group')],
} as const;
