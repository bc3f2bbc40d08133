/** Networks, subnets, routers and their interfaces. */
import { at, isEqual, isMap } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { entityType, resourceNotFoundFailure, tags, valueSpecs, whileInUse } from '../entity.ts';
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
import { leaveSubnet } from './leave-subnet.ts';

const renamedKey = (properties: ValueMap, from: string, to: string): ValueMap => {
  const { [from]: value, ...rest } = properties;
  return value === undefined ? rest : { ...rest, [to]: value };
};

export const net = entityType({
  name: 'OS::Neutron::Net',
  entity: 'network',
  path: '/v2.0/networks',
  cleared: { qos_policy_id: null },
  properties: {
    admin_state_up: boolean({ ...inPlace, default: true }),
    availability_zone_hints: list(),
    dns_domain: text(inPlace),
    name: text(inPlace),
    port_security_enabled: boolean(inPlace),
    qos_policy: lookupProperty('neutron.qos_policy', inPlace),
    shared: boolean({ ...inPlace, default: false }),
    tenant_id: text(),
    ...tags,
    ...valueSpecs,
  },
  attributes: {
    admin_state_up: 'The administrative status of the network.',
    l2_adjacency:
      'A boolean value for L2 adjacency, True means that you can expect L2 connectivity throughout the Network.',
    mtu: 'The maximum transmission unit size(in bytes) for the network.',
    name: 'The name of the network.',
    port_security_enabled: 'Port security enabled of the network.',
    qos_policy_id: 'The QoS policy ID attached to this network.',
    segments: 'The segments of this network.',
    status: 'The status of the network.',
    subnets: 'Subnets of this network.',
    tenant_id: 'The tenant owning this network.',
  },
  body: (properties) => renamedKey(properties, 'qos_policy', 'qos_policy_id'),
});

export const subnet = entityType({
  name: 'OS::Neutron::Subnet',
  entity: 'subnet',
  path: '/v2.0/subnets',
  cleared: { gateway_ip: null, allocation_pools: [], host_routes: [] },
  leave: leaveSubnet,
  properties: {
    allocation_pools: list(map({ start: text(mandatory), end: text(mandatory) }), inPlace),
    cidr: text(),
    dns_nameservers: list(undefined, { ...inPlace, default: [] }),
    enable_dhcp: boolean({ ...inPlace, default: true }),
    gateway_ip: text(inPlace),
    host_routes: list(map({ destination: text(mandatory), nexthop: text(mandatory) }), inPlace),
    ip_version: integer({ default: 4, constraints: [{ allowed_values: [4, 6] }] }),
    ipv6_address_mode: oneOf(['dhcpv6-stateful', 'dhcpv6-stateless', 'slaac']),
    ipv6_ra_mode: oneOf(['dhcpv6-stateful', 'dhcpv6-stateless', 'slaac']),
    name: text(inPlace),
    network: lookupProperty('neutron.network', { ...mandatory, formerly: ['network_id'] }),
    prefixlen: integer({ constraints: [{ range: { min: 0 } }] }),
    segment: text(inPlace),
    subnetpool: lookupProperty('neutron.subnetpool'),
    tenant_id: text(),
    ...tags,
    ...valueSpecs,
  },
  attributes: {
    allocation_pools: 'Ip allocation pools and their ranges.',
    cidr: 'CIDR block notation for this subnet.',
    dns_nameservers: 'List of dns nameservers.',
    enable_dhcp: "'true' if DHCP is enabled for this subnet; 'false' otherwise.",
    gateway_ip: "Ip of the subnet's gateway.",
    host_routes: 'Additional routes for this subnet.',
    ip_version: 'Ip version for the subnet.',
    name: 'Friendly name of the subnet.',
    network_id: 'Parent network of the subnet.',
    tenant_id: 'Tenant owning the subnet.',
  },
  body: (properties) => {
    const named = renamedKey(
      renamedKey(properties, 'network', 'network_id'),
      'subnetpool',
      'subnetpool_id',
    );
    const body = renamedKey(named, 'segment', 'segment_id');
    // An empty string means no gateway.
    return at(body, 'gateway_ip') === '' ? { ...body, gateway_ip: null } : body;
  },
});

const gateway = map(
  {
    enable_snat: boolean(inPlace),
    external_fixed_ips: list(
      map({ ip_address: text(), subnet: lookupProperty('neutron.subnet') }),
      inPlace,
    ),
    network: lookupProperty('neutron.network', mandatory),
  },
  inPlace,
);

export const router = entityType({
  name: 'OS::Neutron::Router',
  entity: 'router',
  path: '/v2.0/routers',
  properties: {
    admin_state_up: boolean({ ...inPlace, default: true }),
    availability_zone_hints: list(undefined, inPlace),
    distributed: boolean(),
    external_gateway_info: gateway,
    ha: boolean(),
    name: text(inPlace),
    tenant_id: text(),
    ...tags,
    ...valueSpecs,
  },
  attributes: {
    admin_state_up: 'Administrative state of the router.',
    external_gateway_info: 'Gateway network for the router.',
    name: 'Friendly name of the router.',
    status: 'The status of the router.',
    tenant_id: 'Tenant owning the router.',
  },
  body: (properties) => {
    const info = at(properties, 'external_gateway_info');
    if (!isMap(info)) return { ...properties, external_gateway_info: null };
    const ips = at(info, 'external_fixed_ips');
    const { network, enable_snat: snat } = info;
    return {
      ...properties,
      external_gateway_info: {
        network_id: network ?? null,
        ...(snat === undefined ? {} : { enable_snat: snat }),
        ...(Array.isArray(ips)
          ? { external_fixed_ips: ips.map((ip: ValueMap) => renamedKey(ip, 'subnet', 'subnet_id')) }
          : {}),
      },
    };
  },
});

const sideOf = ({ properties }: Resource): ValueMap => {
  const { port, subnet: id } = properties;
  return port === undefined ? { subnet_id: id ?? null } : { port_id: port };
};

export const routerInterface: ResourceType = {
  name: 'OS::Neutron::RouterInterface',
  link: 'shared',
  properties: {
    router: lookupProperty('neutron.router', { ...mandatory, formerly: ['router_id'] }),
    subnet: lookupProperty('neutron.subnet', { formerly: ['subnet_id'] }),
    port: lookupProperty('neutron.port', { formerly: ['port_id'] }),
  },
  attributes: {},
  propertyConflict: ({ port, subnet: id }) => {
    if (port !== undefined && id !== undefined)
      return 'Cannot define the following properties at the same time: subnet, port.';
    return port === undefined && id === undefined
      ? 'At least one of the following properties must be specified: subnet, port.'
      : undefined;
  },
  create: async (resource) => {
    const { router: id, port, subnet: within } = resource.properties;
    const kind = port === undefined ? `subnet_id=${within}` : `port_id=${port}`;
    const physicalId = `${id}:${kind}`;
    if (!(await isPlugged(resource)))
      await resource.put('network', `/v2.0/routers/${id}/add_router_interface`, sideOf(resource));
    return done({ physicalId });
  },
  remove: async (resource) => {
    if (resource.physicalId === undefined && !(await isPlugged(resource))) return done();
    const { router: id } = resource.properties;
    try {
      await resource.put(
        'network',
        `/v2.0/routers/${id}/remove_router_interface`,
        sideOf(resource),
      );
      return done();
    } catch (error) {
      if (error instanceof Error && 'kind' in error && error.kind === 'missing') return done();
      return whileInUse(error, resource);
    }
  },
  check: async (resource) => {
    if (!(await isPlugged(resource))) throw resourceNotFoundFailure('router interface');
    return done();
  },
};

/** A PUT has no idempotency key, so a retry must check whether it has taken effect. */
async function isPlugged(resource: Resource): Promise<boolean> {
  const { router: id, port, subnet: within } = resource.properties;
  const answer = await resource.get('network', `/v2.0/ports?device_id=${id}`);
  const ports = answer && at(answer, 'ports');
  return (
    Array.isArray(ports) &&
    ports.some((one: ValueMap) => {
      const ips = at(one, 'fixed_ips');
      const isInterface = String(at(one, 'device_owner')).includes('router_interface');
      return port !== undefined
        ? isEqual(at(one, 'id') ?? null, port)
        : isInterface && Array.isArray(ips) && ips.some((ip: ValueMap) => ip.subnet_id === within);
    })
  );
}
