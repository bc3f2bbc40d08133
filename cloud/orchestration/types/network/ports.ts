/** Ports, security groups and floating IPs. */
import { at, isList, isMap, mapAt, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { entityType, tags, valueSpecs } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  oneOf,
  text,
} from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { portOf, reclaimAddresses, takeOverAddresses } from './port-addresses.ts';

const addressPair = map({ ip_address: text(mandatory), mac_address: text() });
const fixedIp = map({
  ip_address: text(),
  subnet: lookupProperty('neutron.subnet', { formerly: ['subnet_id'] }),
});

const portEntity = entityType({
  name: 'OS::Neutron::Port',
  entity: 'port',
  path: '/v2.0/ports',
  cleared: { allowed_address_pairs: [], qos_policy_id: null },
  prepare: takeOverAddresses,
  properties: {
    admin_state_up: boolean({ ...inPlace, default: true }),
    allowed_address_pairs: list(addressPair, inPlace),
    'binding:vnic_type': text({ ...inPlace, default: 'normal' }),
    device_id: text({ ...inPlace, default: '' }),
    device_owner: text({ ...inPlace, default: '' }),
    dns_name: text(inPlace),
    fixed_ips: list(fixedIp, inPlace),
    mac_address: text(),
    name: text(inPlace),
    network: lookupProperty('neutron.network', { ...mandatory, formerly: ['network_id'] }),
    no_fixed_ips: boolean({ ...inPlace, default: false }),
    port_security_enabled: boolean(inPlace),
    propagate_uplink_status: boolean(inPlace),
    qos_policy: lookupProperty('neutron.qos_policy', inPlace),
    replacement_policy: oneOf(['REPLACE_ALWAYS', 'AUTO'], { ...inPlace, default: 'AUTO' }),
    security_groups: list(lookupProperty('neutron.security_group'), inPlace),
    ...tags,
    ...valueSpecs,
  },
  attributes: {
    admin_state_up: 'The administrative state of this port.',
    allowed_address_pairs: 'Additional MAC/IP address pairs allowed to pass through a port.',
    device_id: 'Unique identifier for the device.',
    device_owner: 'Name of the network owning the port.',
    dns_assignment: 'The DNS assigned to this port.',
    fixed_ips: 'Fixed IP addresses.',
    mac_address: 'MAC address of the port.',
    name: 'Friendly name of the port.',
    network: 'The attributes of the network owning the port.',
    network_id: 'Unique identifier for the network owning the port.',
    port_security_enabled: 'Port security enabled of the port.',
    propagate_uplink_status: 'Enable/Disable propagate uplink status for the port.',
    qos_policy_id: 'The QoS policy ID attached to this port.',
    security_groups: 'A list of security groups for the port.',
    status: 'The status of the port.',
    subnets: 'A list of all subnet attributes for the port.',
    tenant_id: 'Tenant owning the port.',
  },
  body: (properties) => {
    const {
      network,
      qos_policy: policy,
      fixed_ips: ips,
      no_fixed_ips: none,
      replacement_policy: _,
      ...rest
    } = properties;
    // A server may have taken the port, so empty device fields are not sent.
    const { device_id: device, device_owner: owner, ...others } = rest;
    return {
      ...others,
      network_id: network ?? null,
      ...(device === '' || device === undefined ? {} : { device_id: device }),
      ...(owner === '' || owner === undefined ? {} : { device_owner: owner }),
      ...(policy === undefined ? {} : { qos_policy_id: policy }),
      ...(none === true ? { fixed_ips: [] } : isList(ips) ? { fixed_ips: ips.map(fixedIpOf) } : {}),
    };
  },
  attribute: async (resource, name) => {
    const shown = await portOf(resource, resource.physicalId);
    if (name === 'network')
      return await ofNetwork(resource, 'network', at(shown, 'network_id') ?? null);
    if (name !== 'subnets') return at(shown, name) ?? null;
    const ips = at(shown, 'fixed_ips');
    const ids = isList(ips)
      ? ips.map((ip) => (isMap(ip) ? (at(ip, 'subnet_id') ?? null) : null))
      : [];
    return await Promise.all(ids.map((id) => ofNetwork(resource, 'subnet', id)));
  },
});

export const port: ResourceType = { ...portEntity, reclaim: reclaimAddresses };

const fixedIpOf = (ip: Value): Value => {
  if (!isMap(ip)) return ip;
  const { subnet, ip_address: address } = ip;
  return {
    ...(subnet === undefined ? {} : { subnet_id: subnet }),
    ...(address === undefined ? {} : { ip_address: address }),
  };
};

async function ofNetwork(resource: Resource, entity: string, id: Value): Promise<Value> {
  const answer = await resource.get('network', `/v2.0/${entity}s/${id}`);
  return (answer && at(answer, entity)) ?? null;
}

const rulesPath = '/v2.0/security-group-rules';
const ruleProperties = {
  direction: oneOf(['ingress', 'egress'], { default: 'ingress' }),
  ethertype: oneOf(['IPv4', 'IPv6'], { default: 'IPv4' }),
  port_range_max: integer({ constraints: [{ range: { min: 0, max: 65_535 } }] }),
  port_range_min: integer({ constraints: [{ range: { min: 0, max: 65_535 } }] }),
  remote_ip_prefix: text(),
};

const groupRule = map({
  ...ruleProperties,
  protocol: text(),
  remote_group_id: lookupProperty('neutron.security_group'),
  remote_mode: oneOf(['remote_ip_prefix', 'remote_group_id'], { default: 'remote_ip_prefix' }),
});

async function sortedRules(resource: Resource, id: string) {
  const answer = await resource.get('network', `${rulesPath}?security_group_id=${id}`);
  const there = answer && at(answer, 'security_group_rules');
  const declared = at(resource.properties, 'rules');
  const rules = mapsIn(declared);
  const desired = rules.map((rule) => ruleOf(rule, id));
  const hasEgress = rules.some((rule) => at(rule, 'direction') === 'egress');
  const left = new Set(desired.map(ruleKey));
  const odd: ValueMap[] = [];
  for (const rule of mapsIn(there)) {
    const key = ruleKey(rule);
    const isDefault =
      !hasEgress &&
      key === ruleKey({ direction: 'egress', ethertype: at(rule, 'ethertype') ?? null });
    // Rules that are separate stack resources are not managed by the group.
    const isOwn = resource.isOfStack(textOf(at(rule, 'id') ?? ''));
    if (!isDefault && !left.delete(key) && !isOwn) odd.push(rule);
  }
  if (!hasEgress)
    for (const rule of ['IPv4', 'IPv6'].map((ethertype) => ({ direction: 'egress', ethertype })))
      left.delete(ruleKey(rule));
  return { odd, missing: desired.filter((rule) => left.delete(ruleKey(rule))), there };
}

async function setRules(resource: Resource, id: string): Promise<void> {
  const { odd, missing } = await sortedRules(resource, id);
  for (const rule of odd) await resource.delete('network', `${rulesPath}/${at(rule, 'id')}`);
  for (const rule of missing)
    await resource.post('network', rulesPath, { security_group_rule: rule }, ruleKey(rule));
}

function ruleOf(rule: ValueMap, groupId: string): ValueMap {
  const { remote_mode: mode, remote_group_id: group, remote_ip_prefix: prefix, ...rest } = rule;
  return {
    ...rest,
    security_group_id: groupId,
    ...(mode === 'remote_group_id'
      ? { remote_group_id: group ?? groupId }
      : prefix === undefined
        ? {}
        : { remote_ip_prefix: prefix }),
  };
}

const ruleFields = [
  'direction',
  'ethertype',
  'protocol',
  'port_range_min',
  'port_range_max',
  'remote_group_id',
  'remote_ip_prefix',
];
const ruleKey = (rule: ValueMap): string => {
  const values = ruleFields.map((field) => String(at(rule, field) ?? '').toLowerCase());
  // The service stores "any address" as null.
  const key = values
    .map((value) => (value === '0.0.0.0/0' || value === '::/0' ? '' : value))
    .join(',');
  // The service also renames the ICMP protocol in an IPv6 rule.
  return key.replace(/,ipv6,(ipv6-icmp|icmpv6|1|58),/, ',ipv6,icmp,');
};

export const securityGroup = entityType({
  name: 'OS::Neutron::SecurityGroup',
  entity: 'security_group',
  path: '/v2.0/security-groups',
  properties: {
    description: text(inPlace),
    name: text(inPlace),
    rules: list(groupRule, { ...inPlace, default: [] }),
    stateful: boolean(inPlace),
  },
  attributes: {},
  body: ({ rules: _, ...rest }) => rest,
  after: setRules,
  drift: async (resource) => {
    const { odd, missing, there } = await sortedRules(resource, resource.physicalId ?? '');
    return odd.length + missing.length === 0 ? {} : { rules: there ?? [] };
  },
});

export const securityGroupRule = entityType({
  name: 'OS::Neutron::SecurityGroupRule',
  entity: 'security_group_rule',
  path: rulesPath,
  named: false,
  updates: false,
  properties: {
    ...ruleProperties,
    description: text(),
    protocol: text({ default: 'tcp' }),
    remote_group: lookupProperty('neutron.security_group'),
    security_group: lookupProperty('neutron.security_group', mandatory),
  },
  attributes: {},
  body: ({ security_group: group, remote_group: remote, ...rest }) => ({
    ...rest,
    security_group_id: group ?? null,
    ...(remote === undefined ? {} : { remote_group_id: remote }),
  }),
});

export const floatingIp = entityType({
  name: 'OS::Neutron::FloatingIP',
  entity: 'floatingip',
  path: '/v2.0/floatingips',
  named: false,
  properties: {
    dns_domain: text(inPlace),
    dns_name: text(inPlace),
    fixed_ip_address: text(inPlace),
    floating_ip_address: text(),
    floating_network: lookupProperty('neutron.network', {
      ...mandatory,
      formerly: ['floating_network_id'],
    }),
    floating_subnet: lookupProperty('neutron.subnet'),
    port_id: lookupProperty('neutron.port', inPlace),
    value_specs: map(undefined, { default: {} }),
  },
  attributes: {
    fixed_ip_address: 'IP address of the associated port, if specified.',
    floating_ip_address: 'The allocated address of this IP.',
    floating_network_id: 'ID of the network in which this IP is allocated.',
    port_id: 'ID of the port associated with this IP.',
    router_id: 'ID of the router used as gateway, set when associated with a port.',
    tenant_id: 'The tenant owning this floating IP.',
  },
  body: ({ floating_network: network, floating_subnet: subnet, port_id: to, ...rest }) => ({
    ...rest,
    floating_network_id: network ?? null,
    port_id: to ?? null,
    ...(subnet === undefined ? {} : { subnet_id: subnet }),
  }),
});

const associate = async (resource: Resource, floatingIpId: Value, portId: Value, address?: Value) =>
  await resource.put('network', `/v2.0/floatingips/${floatingIpId}`, {
    floatingip: {
      port_id: portId,
      ...(address === undefined ? {} : { fixed_ip_address: address }),
    },
  });

export const floatingIpAssociation: ResourceType = {
  name: 'OS::Neutron::FloatingIPAssociation',
  link: 'shared',
  properties: {
    fixed_ip_address: text(inPlace),
    floatingip_id: text({ ...mandatory, ...inPlace }),
    port_id: lookupProperty('neutron.port', { ...mandatory, ...inPlace }),
  },
  attributes: {},
  create: async (resource) => {
    const { floatingip_id: ip = null, port_id: to = null } = resource.properties;
    await associate(resource, ip, to, resource.properties.fixed_ip_address);
    return done({ physicalId: resource.id });
  },
  update: async (resource) => {
    const { floatingip_id: ip = null, port_id: to = null } = resource.properties;
    const former = at(resource.before, 'floatingip_id') ?? null;
    if (former !== ip) await leave(resource, former, at(resource.before, 'port_id') ?? null);
    await associate(resource, ip, to, resource.properties.fixed_ip_address);
    return done();
  },
  remove: async (resource) => {
    const { floatingip_id: ip = null, port_id: to = null } = resource.properties;
    await leave(resource, ip, to);
    return done();
  },
  drift: async (resource) => {
    const { floatingip_id: ip = null, port_id: to = null } = resource.properties;
    const now = await associatedPort(resource, ip);
    return now === to ? {} : { port_id: now };
  },
};

async function associatedPort(resource: Resource, ip: Value): Promise<Value> {
  const answer = await resource.get('network', `/v2.0/floatingips/${ip}`);
  return mapAt(answer, 'floatingip')?.port_id ?? null;
}

/** Disassociates only from this port, since the floating IP may have moved to another. */
async function leave(resource: Resource, ip: Value, portId: Value): Promise<void> {
  if (portId !== null && (await associatedPort(resource, ip)) === portId)
    await associate(resource, ip, null);
}
