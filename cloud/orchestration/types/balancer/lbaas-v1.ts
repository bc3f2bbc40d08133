/** The types of Neutron's first load balancer API, which Heat's classic autoscaling templates use. A pool there is a whole balancer. */
import { isEqual, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { idOf } from '../entity.ts';
import { found, inPlace, integer, list, map, needed, oneOf, text } from '../schema.ts';
import { type Act, done, type Resource, type ResourceType, type ServiceRequest } from '../type.ts';
import {
  algorithm,
  enabled,
  lbaas,
  memberAttributes,
  memberProperties,
  monitorProperties,
  octaviaType,
  onceActive,
  persistence,
} from './octavia.ts';

const mapIn = (value: Value | undefined): ValueMap => (isMap(value) ? value : {});
const listIn = (value: Value | undefined): readonly Value[] => (isList(value) ? value : []);
const firstId = (value: Value | undefined): string => textOf(mapIn(listIn(value)[0]).id ?? '');

const ask = (
  thing: Resource,
  method: ServiceRequest['method'],
  path: string,
  body?: unknown,
): Promise<ValueMap | undefined> =>
  thing.ask({ service: 'load_balancer', method, path: `${lbaas}/${path}`, body, step: path });

/** Octavia has no monitor without a pool, so a reference to this one is its definition. */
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
  thing: Resource,
  id = thing.physicalId,
): Promise<ValueMap | undefined> => {
  const answer = id === undefined ? undefined : await ask(thing, 'GET', `pools/${id}`);
  const shown =
    answer &&
    (await ask(thing, 'GET', `loadbalancers/${firstId(mapIn(answer.pool).loadbalancers)}`));
  return shown && mapIn(shown.loadbalancer);
};

function poolOf({ properties, physicalName }: Resource): object {
  const { name = physicalName, description = '', admin_state_up, lb_method } = properties;
  return { name, description, admin_state_up, lb_algorithm: lb_method };
}

async function createBalancer(thing: Resource): Promise<string> {
  const { protocol, subnet, monitors, vip } = thing.properties;
  const { address, subnet: vip_subnet_id = subnet, session_persistence, ...listener } = mapIn(vip);
  const default_pool = {
    ...poolOf(thing),
    protocol,
    session_persistence,
    healthmonitor: listIn(monitors)[0],
  };
  const loadbalancer = {
    name: thing.physicalName,
    vip_subnet_id,
    vip_address: address,
    listeners: [{ ...listener, protocol, default_pool }],
  };
  return firstId(
    mapIn((await ask(thing, 'POST', 'loadbalancers', { loadbalancer }))?.loadbalancer).pools,
  );
}

const pool: ResourceType = {
  name: 'OS::Neutron::Pool',
  properties: {
    ...enabled,
    name: text(inPlace),
    description: text(inPlace),
    protocol: oneOf(['TCP', 'HTTP', 'HTTPS'], needed),
    subnet: found('neutron.subnet', { ...needed, formerly: ['subnet_id'] }),
    lb_method: algorithm,
    monitors: list(map(), { ...inPlace, default: [], constraints: [{ length: { max: 1 } }] }),
    vip: map(
      {
        ...enabled,
        name: text(),
        description: text(),
        subnet: found('neutron.subnet'),
        address: text(),
        connection_limit: integer(),
        protocol_port: integer(needed),
        session_persistence: persistence,
      },
      needed,
    ),
  },
  attributes: { vip: 'The `address`, `port_id` and `protocol_port` of its VIP.' },
  show: (thing) => showBalancer(thing),
  attribute: async (thing) => {
    const { vip_address: address = null, vip_port_id: port_id = null } =
      (await showBalancer(thing)) ?? {};
    return { ...mapIn(thing.properties.vip), address, port_id };
  },
  create: async (thing) => {
    const physicalId = thing.physicalId ?? (await createBalancer(thing));
    thing.created(physicalId);
    return onceActive(await showBalancer(thing, physicalId), done({ physicalId }));
  },
  update: async (thing) => {
    const { physicalId: pool_id, properties, before } = thing;
    const { healthmonitor_id: held } = mapIn(
      (await ask(thing, 'PUT', `pools/${pool_id}`, { pool: poolOf(thing) }))?.pool,
    );
    if (isEqual(properties.monitors ?? [], before.monitors ?? [])) return done();
    // The progress is recorded between the two requests, so a retry cannot delete the new monitor.
    if (!thing.progress.isCleared) {
      if (held) await ask(thing, 'DELETE', `healthmonitors/${textOf(held)}`);
      return { done: false, progress: { isCleared: true } };
    }
    for (const wanted of listIn(properties.monitors))
      await ask(thing, 'POST', 'healthmonitors', { healthmonitor: { ...mapIn(wanted), pool_id } });
    return done();
  },
  remove: async (thing) => {
    const loadbalancer = await showBalancer(thing);
    if (loadbalancer)
      await ask(
        thing,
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
  properties: { ...memberProperties, pool_id: found('octavia.pool', needed) },
  attributes: memberAttributes,
});

/** Its members are tagged with its ID, and named after their servers. */
const setServers =
  (serversOf: (thing: Resource) => readonly Value[]): Act =>
  async (thing) => {
    const [path, servers, members] = [
      membersPath(thing.properties),
      serversOf(thing),
      [] as object[],
    ];
    for (const name of servers) {
      const shown = await thing.ask({
        service: 'compute',
        method: 'GET',
        path: `/servers/${textOf(name)}`,
      });
      const [first] = Object.values(mapIn(mapIn(shown?.server).addresses)).flatMap(listIn);
      members.push({
        name,
        address: mapIn(first).addr,
        protocol_port: thing.properties.protocol_port,
        tags: [thing.id],
      });
    }
    if (members.length > 0) await ask(thing, 'PUT', `${path}?additive_only=true`, { members });
    for (const { id = '', name = '' } of listIn(
      (await ask(thing, 'GET', `${path}?tags=${thing.id}`))?.members,
    ).map(mapIn))
      if (!servers.includes(name)) await ask(thing, 'DELETE', `${path}/${textOf(id)}`);
    return done({ physicalId: thing.id });
  };

const join = setServers(({ properties }) => listIn(properties.members));

const servers: ResourceType = {
  name: 'OS::Neutron::LoadBalancer',
  properties: {
    pool_id: found('octavia.pool', needed),
    protocol_port: integer(needed),
    members: list(found('nova.server'), inPlace),
  },
  attributes: {},
  create: join,
  update: join,
  remove: setServers(() => []),
};

export const lbaasV1Types: readonly ResourceType[] = [monitor, pool, member, servers];
