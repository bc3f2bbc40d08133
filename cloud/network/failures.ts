/** The network API's errors: Neutron's exception names and their status codes. */

import type { Facts, Failure, FailureKind } from '#common';
import {
  entryWithMessage,
  type FailureEntry,
  type FailureTable,
  failureOf,
  frameworkFailures,
} from '#core/api';

const kinds: Readonly<Record<number, FailureKind>> = {
  400: 'invalid',
  403: 'denied',
  404: 'missing',
  409: 'conflict',
  412: 'conflict',
  501: 'invalid',
  503: 'busy',
};

/** Declares codes that share a status. The message is supplied where the error is thrown. */
function all<const C extends string>(status: number, codes: readonly C[]) {
  const entry = entryWithMessage(kinds[status] ?? 'bug', status);
  return Object.fromEntries(codes.map((code) => [code, entry])) as Record<C, FailureEntry>;
}

export const networkFailures = {
  ...frameworkFailures,
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) => `rule:${facts.action} is disallowed by policy`,
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `The server could not comply with the request since it is either malformed or otherwise incorrect: ${facts.detail}`,
  },
  'over-quota': {
    kind: 'conflict',
    status: 409,
    say: ({ resource }) =>
      `Quota exceeded for resources: ['${String(resource).replace('network.', '')}'].`,
  },
  ...all(400, [
    'http-bad-request',
    'invalid-input',
    'bad-request',
    'firewall-rule-with-port-without-protocol-invalid',
    'firewall-rule-invalid-icmp-parameter',
    'firewall-rule-not-associated-with-policy',
    'firewall-ip-address-conflict',
    'firewall-policy-too-complex',
    'router-is-not-external',
    'subnet-is-not-connected-to-router',
    'invalid-ip-for-network',
    'invalid-ip-for-subnet',
    'gateway-conflict-with-allocation-pools',
    'out-of-bounds-allocation-pool',
    'overlapping-allocation-pools',
    'invalid-allocation-pool',
    'security-group-invalid-port-range',
    'security-group-invalid-port-value',
    'security-group-protocol-required-with-ports',
    'security-group-missing-icmp-type',
    'security-group-invalid-icmp-value',
    'security-group-invalid-protocol-for-port',
    'security-group-ethertype-conflict-with-protocol',
    'security-group-multiple-remote-entites',
    'security-group-rule-parameter-conflict',
    'security-group-rule-invalid-protocol',
    'security-group-rule-invalid-ether-type',
    'subnet-mismatch-for-port',
    'invalid-quota-value',
    'invalid-shared-setting',
    'illegal-subnet-pool-update',
    'illegal-subnet-pool-prefix-bounds',
    'illegal-subnet-pool-association-to-address-scope',
    'minimum-prefix-subnet-allocation-error',
    'maximum-prefix-subnet-allocation-error',
    'network-subnet-pool-affinity-error',
    'tag-not-allowed',
    'address-scope-update-error',
    'service-profile-empty',
  ]),
  ...all(403, ['policy-not-authorized', 'policy-remove-authorization-error', 'not-authorized']),
  ...all(404, [
    'network-not-found',
    'subnet-not-found',
    'subnet-pool-not-found',
    'address-scope-not-found',
    'port-not-found',
    'router-not-found',
    'firewall-rule-not-found',
    'firewall-policy-not-found',
    'firewall-group-not-found',
    'tap-service-not-found',
    'tap-flow-not-found',
    'ike-policy-not-found',
    'ipsec-policy-not-found',
    'vpn-endpoint-group-not-found',
    'vpn-service-not-found',
    'ipsec-site-connection-not-found',
    'remote-user-not-found',
    'router-interface-not-found',
    'router-interface-not-found-for-subnet',
    'floating-ip-not-found',
    'port-forwarding-not-found',
    'security-group-not-found',
    'security-group-rule-not-found',
    'address-group-not-found',
    'rbac-policy-not-found',
    'qos-policy-not-found',
    'qos-rule-not-found',
    'trunk-not-found',
    'flavor-not-found',
    'service-profile-not-found',
    'service-profile-driver-not-found',
    'flavor-service-profile-binding-not-found',
    'sub-port-not-found',
    'agent-not-found',
    'tag-not-found',
    'extension-not-found',
    'resource-not-found',
    'auto-allocation-not-found',
    'external-gateway-for-floating-ip-not-found',
    'addresses-not-found',
  ]),
  ...all(409, [
    'network-in-use',
    'subnet-in-use',
    'subnet-pool-delete-error',
    'subnet-allocation-error',
    'subnet-pool-quota-exceeded',
    'address-scope-in-use',
    'port-in-use',
    'mac-address-in-use',
    'ip-address-generation-failure',
    'ip-address-already-allocated',
    'external-ip-address-exhausted',
    'gateway-ip-in-use',
    'no-network-available',
    'vlan-id-in-use',
    'tunnel-id-in-use',
    'flat-network-in-use',
    'router-in-use',
    'firewall-rule-in-use',
    'firewall-rule-conflict',
    'firewall-rule-already-associated',
    'firewall-policy-in-use',
    'firewall-policy-conflict',
    'firewall-group-in-use',
    'firewall-group-conflict',
    'firewall-group-port-in-use',
    'firewall-group-port-invalid',
    'firewall-group-port-invalid-project',
    'firewall-group-default-already-exists',
    'firewall-group-cannot-update-default',
    'firewall-group-cannot-remove-default',
    'ike-policy-in-use',
    'ipsec-policy-in-use',
    'endpoint-group-in-use',
    'vpn-service-in-use',
    'subnet-in-use-by-vpn-service',
    'subnet-in-use-by-endpoint-group',
    'router-interface-in-use-by-floating-ip',
    'router-interface-in-use-by-route',
    'router-port-in-use',
    'device-id-not-owned-by-tenant',
    'router-external-gateway-in-use-by-floating-ip',
    'floating-ip-port-already-associated',
    'floating-ip-in-use',
    'fip-in-use-by-port-forwarding',
    'service-port-in-use',
    'security-group-in-use',
    'security-group-cannot-remove-default',
    'security-group-cannot-update-default',
    'security-group-default-already-exists',
    'security-group-rule-exists',
    'address-group-in-use',
    'addresses-already-exist',
    'rbac-policy-in-use',
    'duplicate-rbac-policy',
    'qos-policy-in-use',
    'qos-rules-conflict',
    'trunk-in-use',
    'flavor-in-use',
    'flavor-disabled',
    'service-profile-in-use',
    'service-profile-disabled',
    'flavor-service-profile-binding-exists',
    'trunk-disabled',
    'port-security-port-has-security-group',
    'address-pair-and-port-security-required',
    'sub-port-mtu-greater-than-trunk-port-mtu',
    'port-has-binding-floating-ip',
    'address-scope-prefix-conflict',
    'parent-port-in-use',
    'port-in-use-as-trunk-parent',
    'port-in-use-as-sub-port',
    'duplicate-sub-port',
    'default-external-network-exists',
    'conflict',
    'auto-allocation-failure',
    'default-subnetpool-exists',
  ]),
  ...all(412, ['revision-number-constraint-failed']),
  ...all(501, ['not-implemented']),
  ...all(503, ['service-unavailable']),
} as const satisfies FailureTable;

export type NetworkCode = keyof typeof networkFailures;

export function fail(
  code: NetworkCode,
  sentence: string,
  facts: Facts = {},
  cause?: unknown,
): Failure {
  return failureOf(networkFailures, code, { ...facts, why: sentence }, cause);
}

const acronyms: Readonly<Record<string, string>> = {
  http: 'HTTP',
  'firewall-rule-invalid-icmp-parameter': 'FirewallRuleInvalidICMPParameter',
  ike: 'IKE',
  ipsec: 'IPsec',
  vpn: 'VPN',
  'schema-invalid': 'HTTPBadRequest',
  'body-invalid': 'HTTPBadRequest',
  'page-invalid': 'HTTPBadRequest',
  'route-missing': 'HTTPNotFound',
  'method-not-allowed': 'HTTPMethodNotAllowed',
  'forbidden-action': 'PolicyNotAuthorized',
  unauthorized: 'HTTPUnauthorized',
  'floating-ip-not-found': 'FloatingIPNotFound',
  'floating-ip-port-already-associated': 'FloatingIPPortAlreadyAssociated',
  'router-interface-in-use-by-floating-ip': 'RouterInterfaceInUseByFloatingIP',
  'router-external-gateway-in-use-by-floating-ip': 'RouterExternalGatewayInUseByFloatingIp',
  'port-has-binding-floating-ip': 'PortHasBindingFloatingIP',
  'qos-policy-not-found': 'QosPolicyNotFound',
  'fip-in-use-by-port-forwarding': 'FipInUseByPortForwarding',
};

/** `ip-address-in-use` → `IpAddressInUse`, the exception name in the response body. */
export function exceptionNameOf(code: string): string {
  const known = acronyms[code];
  if (known !== undefined) return known;
  return code
    .split('-')
    .map((part) => acronyms[part] ?? `${part.charAt(0).toUpperCase()}${part.slice(1)}`)
    .join('');
}

export const invalid = (sentence: string, facts?: Facts): Failure =>
  fail('invalid-input', `Invalid input for operation: ${sentence}`, facts);
export const badRequest = (sentence: string, facts?: Facts): Failure =>
  fail('http-bad-request', sentence, facts);
export const notImplemented = (what: string): Failure =>
  fail('not-implemented', `${what} is not implemented.`);
