/** Octavia's types. A resource is complete when its change is in effect. */
import { textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import {
  type Entity,
  entityType,
  resourceNotFoundFailure,
  resourceNotReady,
  tags,
} from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  number,
  oneOf,
  type Property,
  text,
} from '../schema.ts';
import { done, type Progress, type ResourceAction, type ResourceType } from '../type.ts';

export const lbaas = '/v2/lbaas';
export const enabled = { admin_state_up: boolean({ ...inPlace, default: true }) };
const described = { name: text(inPlace), description: text({ ...inPlace, default: '' }) };
const changing = { ...mandatory, ...inPlace };
const between = (min: number, max: number, more: Partial<Property> = {}): Property =>
  integer({ ...more, constraints: [{ range: { min, max } }] });

/** Properties that name a resource. Their API fields end in `_id`. */
const references =
  /^(vip_subnet|subnet|flavor|flavor_profile|loadbalancer|listener|l7policy|(default_|redirect_)?pool)$/;

export function untilActive(shown: ValueMap | undefined, progress: Progress): Progress {
  if (shown === undefined) throw resourceNotFoundFailure('load balancer resource');
  const { provisioning_status: status = 'ACTIVE', status_reason: reason } = shown;
  if (status === 'ERROR')
    throw resourceNotReady('load balancer', reason ? `in ERROR (${textOf(reason)})` : 'in ERROR');
  return { ...progress, done: status === 'ACTIVE' };
}

export function octaviaType(declared: Omit<Entity, 'body'>): ResourceType {
  const attributeOf = (name: string): string => (references.test(name) ? `${name}_id` : name);
  const optional = Object.keys(declared.properties).filter(
    (name) => declared.properties[name]?.updates,
  );
  const type = entityType({
    ...declared,
    service: 'load_balancer',
    named: 'name' in declared.properties,
    hasTagsInBody: true,
    cleared: Object.fromEntries(optional.map((name) => [attributeOf(name), null])),
    body: (properties) =>
      Object.fromEntries(
        Object.entries(properties).map(([name, value]) => [attributeOf(name), value]),
      ),
  });
  const awaited =
    (act: ResourceAction): ResourceAction =>
    async (resource) => {
      if (resource.progress.isSent) return untilActive(await type.show?.(resource), done());
      return { ...(await act(resource)), done: false, progress: { isSent: true } };
    };
  return {
    ...type,
    create: awaited(type.create),
    ...(type.update && { update: awaited(type.update) }),
  };
}

const loadBalancer = octaviaType({
  name: 'OS::Octavia::LoadBalancer',
  entity: 'loadbalancer',
  path: `${lbaas}/loadbalancers`,
  properties: {
    ...described,
    ...enabled,
    vip_subnet: lookupProperty('neutron.subnet', mandatory),
    vip_address: text(),
    provider: text(),
    flavor: lookupProperty('octavia.flavor'),
    availability_zone: text(),
    tenant_id: text(),
  },
  attributes: {
    vip_address: 'The virtual IP address.',
    vip_port_id: 'The port that holds the VIP, for a floating IP.',
    vip_subnet_id: 'The subnet of the VIP.',
    flavor_id: 'Its flavor.',
    pools: 'Its pools.',
  },
});

const listener = octaviaType({
  name: 'OS::Octavia::Listener',
  entity: 'listener',
  path: `${lbaas}/listeners`,
  properties: {
    ...described,
    ...enabled,
    loadbalancer: lookupProperty('octavia.loadbalancer', mandatory),
    protocol: oneOf(['TCP', 'UDP', 'HTTP', 'HTTPS', 'TERMINATED_HTTPS'], mandatory),
    protocol_port: between(1, 65_535, mandatory),
    default_pool: lookupProperty('octavia.pool', inPlace),
    connection_limit: integer({ ...inPlace, default: -1 }),
    allowed_cidrs: list(text(), inPlace),
    default_tls_container_ref: text(inPlace),
    sni_container_refs: list(text(), inPlace),
    tenant_id: text(),
  },
  attributes: {
    loadbalancers: 'Its load balancer, as a list.',
    default_pool_id: 'Its default pool.',
  },
});

export const algorithm = oneOf(
  ['ROUND_ROBIN', 'LEAST_CONNECTIONS', 'SOURCE_IP', 'SOURCE_IP_PORT'],
  changing,
);
export const persistence = map(
  { type: oneOf(['SOURCE_IP', 'HTTP_COOKIE', 'APP_COOKIE'], mandatory), cookie_name: text() },
  inPlace,
);

const pool = octaviaType({
  name: 'OS::Octavia::Pool',
  entity: 'pool',
  path: `${lbaas}/pools`,
  properties: {
    ...described,
    ...enabled,
    listener: lookupProperty('octavia.listener'),
    loadbalancer: lookupProperty('octavia.loadbalancer'),
    protocol: oneOf(['TCP', 'UDP', 'HTTP', 'HTTPS', 'PROXY', 'PROXYV2'], mandatory),
    lb_algorithm: algorithm,
    session_persistence: persistence,
    tls_enabled: boolean({ ...inPlace, default: false }),
  },
  attributes: {
    healthmonitor_id: 'Its health monitor.',
    listeners: 'The listeners that use it.',
    members: 'Its members.',
  },
});

export const memberProperties = {
  ...enabled,
  address: text(mandatory),
  protocol_port: between(1, 65_535, mandatory),
  weight: between(0, 256, { ...inPlace, default: 1 }),
};
export const memberAttributes = { address: 'Its IP address.', pool_id: 'Its pool.' };

const member = octaviaType({
  name: 'OS::Octavia::PoolMember',
  entity: 'member',
  path: (properties) => `${lbaas}/pools/${textOf(properties.pool ?? '')}/members`,
  properties: {
    ...memberProperties,
    ...tags,
    pool: lookupProperty('octavia.pool', mandatory),
    subnet: lookupProperty('neutron.subnet'),
    monitor_address: text(),
    monitor_port: between(1, 65_535),
  },
  attributes: memberAttributes,
});

export const monitorProperties = {
  ...enabled,
  type: oneOf(['PING', 'TCP', 'HTTP', 'HTTPS', 'TLS-HELLO', 'UDP-CONNECT'], mandatory),
  delay: integer(changing),
  timeout: integer(changing),
  max_retries: between(1, 10, changing),
  http_method: text(inPlace),
  url_path: text(inPlace),
  expected_codes: text(inPlace),
};

const monitor = octaviaType({
  name: 'OS::Octavia::HealthMonitor',
  entity: 'healthmonitor',
  path: `${lbaas}/healthmonitors`,
  properties: {
    ...monitorProperties,
    pool: lookupProperty('octavia.pool', mandatory),
    tenant_id: text(),
  },
  attributes: { pools: 'Its pool, as a list.' },
});

const policy = octaviaType({
  name: 'OS::Octavia::L7Policy',
  entity: 'l7policy',
  path: `${lbaas}/l7policies`,
  properties: {
    ...described,
    ...enabled,
    listener: lookupProperty('octavia.listener', mandatory),
    action: oneOf(['REJECT', 'REDIRECT_TO_POOL', 'REDIRECT_TO_URL'], changing),
    position: number(inPlace),
    redirect_pool: lookupProperty('octavia.pool', inPlace),
    redirect_url: text(inPlace),
  },
  attributes: { rules: 'Its rules.' },
});

const rule = octaviaType({
  name: 'OS::Octavia::L7Rule',
  entity: 'rule',
  path: (properties) => `${lbaas}/l7policies/${textOf(properties.l7policy ?? '')}/rules`,
  properties: {
    ...enabled,
    l7policy: lookupProperty('octavia.l7policy', mandatory),
    type: oneOf(['HOST_NAME', 'PATH', 'FILE_TYPE', 'HEADER', 'COOKIE'], changing),
    compare_type: oneOf(['EQUAL_TO', 'STARTS_WITH', 'ENDS_WITH', 'CONTAINS', 'REGEX'], changing),
    key: text(inPlace),
    value: text(changing),
    invert: boolean({ ...inPlace, default: false }),
  },
  attributes: {},
});

const flavorProfile = octaviaType({
  name: 'OS::Octavia::FlavorProfile',
  entity: 'flavorprofile',
  path: `${lbaas}/flavorprofiles`,
  properties: {
    name: text(inPlace),
    provider_name: text({ ...inPlace, default: 'octavia' }),
    flavor_data: text(changing),
  },
  attributes: {},
});

const flavor = octaviaType({
  name: 'OS::Octavia::Flavor',
  entity: 'flavor',
  path: `${lbaas}/flavors`,
  properties: {
    ...described,
    enabled: enabled.admin_state_up,
    flavor_profile: lookupProperty('octavia.flavorprofile', mandatory),
  },
  attributes: { flavor_profile_id: 'Its profile.' },
});

const parts = [loadBalancer, listener, pool, member, monitor, policy, rule];

export const octaviaTypes: readonly ResourceType[] = [
  ...parts,
  flavor,
  flavorProfile,
  // Neutron's LBaaS v2 had the same resources.
  ...parts.map((type) => ({ ...type, name: type.name.replace('Octavia', 'Neutron::LBaaS') })),
];
