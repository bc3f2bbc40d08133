/** LBaaS v1 types, for Heat's classic autoscaling templates. A v1 pool is a whole balancer. */
import { isEqual, isList, mapIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { idOf } from '../entity.ts';
import { inPlace, integer, list, lookupProperty, mandatory, map, oneOf, text } from '../schema.ts';
import {
  done,
  type Resource,
  type ResourceAction,
  type ResourceType,
  type ServiceRequest,
} from '../type.ts';
import {
  algorithm,
  enabled,
  lbaas,
  memberAttributes,
  memberProperties,
  monitorProperties,
  octaviaType,
  persistence,
  untilActive,
} from './octavia.ts';

const listIn = (value: Value | undefined): readonly Value[] => (isList(value) ? value : []);
const firstId = (value: Value | undefined): string => textOf(mapIn(listIn(value)[0]).id ?? '');

const callOctavia = (
  resource: Resource,
  method: ServiceRequest['method'],
  path: string,
  body?: unknown,
): Promise<ValueMap | undefined> =>
  resource.request({
    service: 'load_balancer',
    method,
    path: `${lbaas}/${path}`,
    body,
    step: path,
  });

/** Octavia has no monitor without a pool, so this resource's reference is its definition. */
const monitor: ResourceType = {
  name: 'OS::Neutron::HealthMonitor',
  properties: monitorProperties,
  attributes: {},
  create: async ({ id }) => done({ physicalId: id }),
  update: async () => done(),
  remove: async () => done(),
  isReferenceMutable: true,
  reference: ({ properties }) => properties,
};

const showBalancer = async (
  resource: Resource,
  id = resource.physicalId,
): Promise<ValueMap | undefined> => {
  const answer = id === undefined ? undefined : await callOctavia(resource, 'GET', `pools/${id}`);
  const shown =
    answer &&
    (await callOctavia(
      resource,
      'GET',
      `loadbalancers/${firstId(mapIn(answer.pool).loadbalancers)}`,
    ));
  return shown && mapIn(shown.loadbalancer);
};

function poolOf({ properties, physicalName }: Resource): object {
  const { name = physicalName, description = '', admin_state_up, lb_method } = properties;
  return { name, description, admin_state_up, lb_algorithm: lb_method };
}

async function createBalancer(resource: Resource): Promise<string> {
  const { protocol, subnet, monitors, vip } = resource.properties;
  const { address, subnet: vip_subnet_id = subnet, session_persistence, ...listener } = mapIn(vip);
  const default_pool = {
    ...poolOf(resource),
    protocol,
    session_persistence,
    healthmonitor: listIn(monitors)[0],
  };
  const loadbalancer = {
    name: resource.physicalName,
    vip_subnet_id,
    vip_address: address,
    listeners: [{ ...listener, protocol, default_pool }],
  };
  return firstId(
    mapIn((await callOctavia(resource, 'POST', 'loadbalancers', { loadbalancer }))?.loadbalancer)
      .pools,
  );
}

const pool: ResourceType = {
  name: 'OS::Neutron::Pool',
  properties: {
    ...enabled,
    name: text(inPlace),
    description: text(inPlace),
    protocol: oneOf(['TCP', 'HTTP', 'HTTPS'], mandatory),
    subnet: lookupProperty('neutron.subnet', { ...mandatory, formerly: ['subnet_id'] }),
    lb_method: algorithm,
    monitors: list(map(), { ...inPlace, default: [], constraints: [{ length: { max: 1 } }] }),
    vip: map(
      {
        ...enabled,
        name: text(),
        description: text(),
        subnet: lookupProperty('neutron.subnet'),
        address: text(),
        connection_limit: integer(),
        protocol_port: integer(mandatory),
        session_persistence: persistence,
      },
      mandatory,
    ),
  },
  attributes: { vip: 'The `address`, `port_id` and `protocol_port` of its VIP.' },
  show: (resource) => showBalancer(resource),
  attribute: async (resource) => {
    const { vip_address: address = null, vip_port_id: port_id = null } =
      (await showBalancer(resource)) ?? {};
    return { ...mapIn(resource.properties.vip), address, port_id };
  },
  create: async (resource) => {
    const physicalId = resource.physicalId ?? (await createBalancer(resource));
    resource.created(physicalId);
    return untilActive(await showBalancer(resource, physicalId), done({ physicalId }));
  },
  update: async (resource) => {
    const { physicalId: pool_id, properties, before } = resource;
    const { healthmonitor_id: held } = mapIn(
      (await callOctavia(resource, 'PUT', `pools/${pool_id}`, { pool: poolOf(resource) }))?.pool,
    );
    if (isEqual(properties.monitors ?? [], before.monitors ?? [])) return done();
    // Progress is recorded between the requests, so a retry cannot delete the new monitor.
    if (!resource.progress.isCleared) {
      if (held) await callOctavia(resource, 'DELETE', `healthmonitors/${textOf(held)}`);
      return { done: false, progress: { isCleared: true } };
    }
    for (const spec of listIn(properties.monitors))
      await callOctavia(resource, 'POST', 'healthmonitors', {
        healthmonitor: { ...mapIn(spec), pool_id },
      });
    return done();
  },
  remove: async (resource) => {
    const loadbalancer = await showBalancer(resource);
    if (loadbalancer)
      await callOctavia(
        resource,
        'DELETE',
        `loadbalancers/${idOf({ loadbalancer }, 'loadbalancer')}?cascade=true`,
      );
    return done();
  },
};

const membersPath = ({ pool_id }: ValueMap): string => `pools/${textOf(pool_id ?? '')}/members`;

const member = octaviaType({
  name: 'OS::Neutron::PoolMember',
  entity: 'member',
  path: (properties) => `${lbaas}/${membersPath(properties)}`,
  properties: { ...memberProperties, pool_id: lookupProperty('octavia.pool', mandatory) },
  attributes: memberAttributes,
});

/** The pool members are tagged with this resource's id, and named after their servers. */
const setServers =
  (serversOf: (resource: Resource) => readonly Value[]): ResourceAction =>
  async (resource) => {
    const [path, servers, members] = [
      membersPath(resource.properties),
      serversOf(resource),
      [] as object[],
    ];
    for (const name of servers) {
      const shown = await resource.get('compute', `/servers/${textOf(name)}`);
      const [first] = Object.values(mapIn(mapIn(shown?.server).addresses)).flatMap(listIn);
      members.push({
        name,
        address: mapIn(first).addr,
        protocol_port: resource.properties.protocol_port,
        tags: [resource.id],
      });
    }
    if (members.length > 0)
      await callOctavia(resource, 'PUT', `${path}?additive_only=true`, { members });
    for (const { id = '', name = '' } of listIn(
      (await callOctavia(resource, 'GET', `${path}?tags=${resource.id}`))?.members,
    ).map(mapIn))
      if (!servers.includes(name)) await callOctavia(resource, 'DELETE', `${path}/${textOf(id)}`);
    return done({ physicalId: resource.id });
  };

const join = setServers(({ properties }) => listIn(properties.members));

const servers: ResourceType = {
  name: 'OS::Neutron::LoadBalancer',
  properties: {
    pool_id: lookupProperty('octavia.pool', mandatory),
    protocol_port: integer(mandatory),
    members: list(lookupProperty('nova.server'), inPlace),
  },
  attributes: {},
  create: join,
  update: join,
  remove: setServers(() => []),
};

export const lbaasV1Types: readonly ResourceType[] = [monitor, pool, member, servers];
