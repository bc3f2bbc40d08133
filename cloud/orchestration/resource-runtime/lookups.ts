/** Resolves the names of other services' resources to ids, with Heat's error messages. */
import { bestRanked } from '#common/input/only-match';
import { problem } from '../template/problem.ts';
import { at, isList, isMap, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { Lookup, Property, Schema } from '../types/schema.ts';
import type { SendRequest, Service } from '../types/type.ts';

interface Endpoint {
  readonly service: Service;
  /** The collection's path. `byName` gives the path of a search by name. */
  readonly path: string;
  readonly byName?: (name: string) => string;
  readonly one: string;
  readonly many: string;
  readonly says: string;
  readonly version?: string;
  /** Requests use the name, because the id is only a number. */
  readonly isNamed?: true;
}

const network = (entity: string, says: string, plural = `${entity}s`): Endpoint => ({
  service: 'network',
  path: `/v2.0/${plural.replaceAll('_', '-')}`,
  one: entity,
  many: plural,
  says,
  byName: (name) => `/v2.0/${plural.replaceAll('_', '-')}?name=${name}`,
});
const volume = (entity: string, path: string, says: string): Endpoint => ({
  service: 'volume',
  path: `/${path}`,
  one: entity,
  many: path,
  says,
  version: 'volume 3.59',
  byName: (name) => `/${path}?name=${name}`,
});

const octavia = (one: string, many = `${one}s`): Endpoint => ({
  service: 'load_balancer',
  path: `/v2/lbaas/${many}`,
  one,
  many,
  says: one,
  byName: (name) => `/v2/lbaas/${many}?name=${name}`,
});

const endpoints: Readonly<Record<Lookup, Endpoint>> = {
  'nova.flavor': {
    service: 'compute',
    path: '/flavors',
    one: 'flavor',
    many: 'flavors',
    says: 'Flavor',
    byName: () => '/flavors?is_public=None',
  },
  'nova.keypair': {
    service: 'compute',
    path: '/os-keypairs',
    one: 'keypair',
    many: 'keypairs',
    says: 'Key',
    isNamed: true,
  },
  'nova.server': {
    service: 'compute',
    path: '/servers',
    one: 'server',
    many: 'servers',
    says: 'Server',
    byName: (name) => `/servers?name=^${name}$`,
  },
  'glance.image': {
    service: 'image',
    path: '/v2/images',
    one: '',
    many: 'images',
    says: 'Image',
    byName: (name) => `/v2/images?name=${name}`,
  },
  'cinder.volume': volume('volume', 'volumes', 'Volume'),
  'cinder.snapshot': volume('snapshot', 'snapshots', 'VolumeSnapshot'),
  'cinder.backup': volume('backup', 'backups', 'Volume backup'),
  'cinder.vtype': { ...volume('volume_type', 'types', 'VolumeType'), many: 'volume_types' },
  'cinder.qos_specs': {
    ...volume('qos_specs', 'qos-specs', 'QoS specs'),
    many: 'qos_specs',
    byName: () => '/qos-specs',
  },
  'octavia.loadbalancer': octavia('loadbalancer'),
  'octavia.listener': octavia('listener'),
  'octavia.pool': octavia('pool'),
  'octavia.flavor': octavia('flavor'),
  'octavia.flavorprofile': octavia('flavorprofile'),
  'octavia.l7policy': octavia('l7policy', 'l7policies'),
  'neutron.network': network('network', 'network'),
  'neutron.subnet': network('subnet', 'subnet'),
  'neutron.port': network('port', 'port'),
  'neutron.router': network('router', 'router'),
  'neutron.security_group': network('security_group', 'security_group'),
  'neutron.subnetpool': network('subnetpool', 'subnetpool'),
  'neutron.taas.tap_service': {
    ...network('tap_service', 'tap_service'),
    path: '/v2.0/taas/tap_services',
    byName: (name) => `/v2.0/taas/tap_services?name=${name}`,
  },
  'neutron.qos_policy': {
    ...network('policy', 'qos_policy', 'policies'),
    path: '/v2.0/qos/policies',
    byName: (name) => `/v2.0/qos/policies?name=${name}`,
  },
};

export const isLookup = (name: string): name is Lookup => Object.hasOwn(endpoints, name);

/** The budget cost of a lookup, which takes one or two requests to a service. */
export const lookupValues = 1_000;

export class Lookups {
  private readonly send: SendRequest;
  private readonly projectId: string;
  private readonly own: ReadonlySet<string>;
  private readonly known = new Map<string, Promise<string>>();

  /** `own` has ids that are known to be valid, and need no request. */
  constructor(send: SendRequest, projectId: string, own: ReadonlySet<string> = new Set()) {
    this.projectId = projectId;
    this.send = send;
    this.own = own;
  }

  find(lookup: Lookup, named: string): Promise<string> {
    if (this.own.has(named)) return Promise.resolve(named);
    const key = `${lookup} ${named}`;
    return this.known.getOrInsertComputed(key, () => this.resolve(endpoints[lookup], named));
  }

  private async resolve(endpoint: Endpoint, named: string): Promise<string> {
    const { service, path, byName, one, many, says, version } = endpoint;
    const more = { service, method: 'GET', ...(version === undefined ? {} : { version }) } as const;
    const missing = () => problem(`The ${says} (${named}) could not be found.`);
    if (named === '') throw missing();
    const encoded = encodeURIComponent(named);
    const direct = await this.send({ ...more, path: `${path}/${encoded}` }).catch(notAnId);
    if (direct !== undefined && endpoint.isNamed === true) return named;
    if (direct !== undefined) {
      const item = one === '' ? direct : at(direct, one);
      return textOf((isMap(item) ? (at(item, 'id') ?? at(item, 'name')) : undefined) ?? named);
    }
    if (byName === undefined) throw missing();
    const answer = await this.send({ ...more, path: byName(encoded) });
    const listed = answer && at(answer, many);
    const matches = (isList(listed) ? listed : [])
      .filter(isMap)
      .filter((item) => at(item, 'name') === named);
    const [first, second] = nearestTo(this.projectId, matches);
    if (first === undefined) throw missing();
    if (second !== undefined)
      throw problem(`Multiple physical resources were found with name (${named}).`);
    return textOf(at(first, 'id') ?? named);
  }
}

/** The project's own, or else those that only an administrator can offer, or else all. */
export const nearestTo = (projectId: string, matches: readonly ValueMap[]): readonly ValueMap[] =>
  bestRanked(matches, [
    (item) => (at(item, 'owner') ?? at(item, 'project_id')) === projectId,
    (item) => at(item, 'visibility') === 'public' || isDefaultExternal(item),
  ]);

/** Any project can offer its network to another as external, but not as the default. */
export const isDefaultExternal = (item: ValueMap): boolean =>
  at(item, 'router:external') === true && at(item, 'is_default') === true;

/** A service that refuses a malformed id is treated as if it had found nothing. */
function notAnId(error: unknown): undefined {
  if (error instanceof Error && 'kind' in error && error.kind === 'invalid') return undefined;
  throw error;
}

export function* namesIn(schema: Schema, properties: ValueMap): Generator<[Lookup, string]> {
  for (const [name, value] of Object.entries(properties)) {
    const { finds, item, fields } = (Object.hasOwn(schema, name) && schema[name]) || {};
    if (finds !== undefined && typeof value === 'string') yield [finds, value];
    else if (item !== undefined && isList(value))
      for (const one of value) yield* namesIn({ item }, { item: one });
    else if (fields !== undefined && isMap(value)) yield* namesIn(fields, value);
  }
}

export async function withIds(
  lookups: Lookups,
  schema: Schema,
  properties: ValueMap,
): Promise<ValueMap> {
  const entries = Object.entries(properties).map(
    async ([name, value]): Promise<[string, Value]> => {
      const property = Object.hasOwn(schema, name) ? schema[name] : undefined;
      return [name, property === undefined ? value : await idsIn(lookups, property, value)];
    },
  );
  return Object.fromEntries(await Promise.all(entries));
}

async function idsIn(lookups: Lookups, property: Property, value: Value): Promise<Value> {
  const { finds, item, fields } = property;
  if (finds !== undefined && typeof value === 'string') return await lookups.find(finds, value);
  if (item !== undefined && isList(value))
    return await Promise.all(value.map((one) => idsIn(lookups, item, one)));
  return fields !== undefined && isMap(value) ? await withIds(lookups, fields, value) : value;
}
