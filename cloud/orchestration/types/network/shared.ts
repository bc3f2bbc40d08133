/** Provider networks, address scopes, RBAC policies and trunks. */
import { at, isEqual, mapsIn } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { entityType, tags } from '../entity.ts';
import {
  boolean,
  fixed,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  oneOf,
  text,
} from '../schema.ts';
import type { Resource } from '../type.ts';
import { net } from './networks.ts';

const outside: Readonly<Record<string, string>> = {
  network_type: 'provider:network_type',
  physical_network: 'provider:physical_network',
  router_external: 'router:external',
  segmentation_id: 'provider:segmentation_id',
};

export const providerNet = entityType({
  name: 'OS::Neutron::ProviderNet',
  entity: 'network',
  path: '/v2.0/networks',
  properties: {
    admin_state_up: boolean({ ...inPlace, default: true }),
    availability_zone_hints: list(undefined, inPlace),
    dns_domain: text(inPlace),
    name: text(inPlace),
    network_type: oneOf(['local', 'vlan', 'vxlan', 'gre', 'geneve', 'flat'], {
      ...mandatory,
      ...inPlace,
    }),
    physical_network: text(inPlace),
    port_security_enabled: boolean(inPlace),
    router_external: boolean({ ...inPlace, default: false }),
    segmentation_id: text(inPlace),
    shared: boolean({ ...inPlace, default: true }),
    tenant_id: text(),
    ...tags,
  },
  attributes: net.attributes,
  body: (properties) =>
    Object.fromEntries(
      Object.entries(properties).map(([name, value]) => [
        outside[name] ?? name,
        name === 'segmentation_id' ? Number(value) : value,
      ]),
    ),
});

export const addressScope = entityType({
  name: 'OS::Neutron::AddressScope',
  entity: 'address_scope',
  path: '/v2.0/address-scopes',
  properties: {
    ip_version: integer({ default: 4, constraints: [{ allowed_values: [4, 6] }] }),
    name: text(inPlace),
    shared: boolean({ ...inPlace, default: false }),
    tenant_id: text(),
  },
  attributes: {},
  body: (properties) => properties,
});

export const rbacPolicy = entityType({
  name: 'OS::Neutron::RBACPolicy',
  entity: 'rbac_policy',
  path: '/v2.0/rbac-policies',
  named: false,
  properties: {
    action: text(mandatory),
    object_id: text(mandatory),
    object_type: text(mandatory),
    target_tenant: text({ ...mandatory, ...inPlace }),
    tenant_id: text(),
  },
  attributes: {},
  body: (properties) => properties,
});

const subPort = map({
  port: lookupProperty('neutron.port', mandatory),
  segmentation_id: integer({ ...mandatory, constraints: [{ range: { min: 1, max: 4_094 } }] }),
  segmentation_type: oneOf(['vlan'], mandatory),
});

const subPortsOf = (properties: ValueMap): ValueMap[] =>
  mapsIn(properties.sub_ports).map(({ port = null, ...rest }) => ({ ...rest, port_id: port }));

export const trunk = entityType({
  name: 'OS::Neutron::Trunk',
  entity: 'trunk',
  path: '/v2.0/trunks',
  properties: {
    admin_state_up: boolean(inPlace),
    description: text(inPlace),
    name: text(inPlace),
    port: lookupProperty('neutron.port', { ...mandatory, ...fixed }),
    sub_ports: list(subPort, inPlace),
  },
  attributes: { port_id: 'ID or name of a port used as a parent port.' },
  // The subports of an existing trunk are changed by separate requests.
  body: ({ port = null, sub_ports: subPorts, ...rest }, { physicalId }) => ({
    ...rest,
    ...(physicalId === undefined
      ? { port_id: port, sub_ports: subPortsOf({ sub_ports: subPorts ?? [] }) }
      : {}),
  }),
  after: changeSubPorts,
});

async function changeSubPorts(resource: Resource, id: string): Promise<void> {
  if (resource.physicalId === undefined) return;
  const [before, after] = [subPortsOf(resource.before), subPortsOf(resource.properties)];
  const notIn = (all: readonly ValueMap[]) => (one: ValueMap) =>
    !all.some((other) => isEqual(one, other));
  const put = async (verb: string, ports: readonly ValueMap[]) => {
    if (ports.length > 0)
      await resource.put('network', `/v2.0/trunks/${id}/${verb}`, { sub_ports: ports });
  };
  const there = await subPortsThere(resource, id);
  const isThere = ({ port_id: port }: ValueMap) => there.includes(port ?? null);
  const removed = before.filter(notIn(after)).filter(isThere);
  await put(
    'remove_subports',
    removed.map(({ port_id: port = null }) => ({ port_id: port })),
  );
  const left = there.filter((port) => !removed.some((one) => one.port_id === port));
  await put(
    'add_subports',
    after.filter(({ port_id: port }) => !left.includes(port ?? null)),
  );
}

async function subPortsThere(resource: Resource, id: string) {
  const path = `/v2.0/trunks/${id}/get_subports`;
  const answer = await resource.get('network', path);
  const all = answer && at(answer, 'sub_ports');
  return mapsIn(all).map((one) => one.port_id ?? null);
}
