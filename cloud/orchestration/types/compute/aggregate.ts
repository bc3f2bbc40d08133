/** Host aggregates. The service reuses the number of a deleted one, so the stack knows its own by the UUID. */
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import { driftBetween } from '../drift.ts';
import { gone } from '../entity.ts';
import { inPlace, list, map, needed, text } from '../schema.ts';
import { type Act, done, type Resource, type ResourceType, waiting } from '../type.ts';

/** The first version that shows the UUID. */
const compute = { service: 'compute', version: '2.41' } as const;

const pathOf = ({ physicalId = '' }: Resource) =>
  `/os-aggregates/${encodeURIComponent(physicalId)}`;
const namesIn = (value: Value | undefined): string[] => (isList(value) ? value.map(textOf) : []);
const mapIn = (value: Value | undefined): ValueMap => (isMap(value) ? value : {});

async function show(thing: Resource): Promise<ValueMap | undefined> {
  if (thing.physicalId === undefined) return undefined;
  const answer = await thing.ask({ ...compute, method: 'GET', path: pathOf(thing) });
  const shown = mapIn(answer?.aggregate);
  const isOwn = shown.uuid !== undefined && shown.uuid === (thing.data.uuid ?? shown.uuid);
  return isOwn ? shown : undefined;
}

async function existing(thing: Resource): Promise<ValueMap> {
  const shown = await show(thing);
  if (shown === undefined) throw gone('host aggregate');
  return shown;
}

async function act(thing: Resource, action: string, body: ValueMap): Promise<void> {
  await thing.ask({
    ...compute,
    method: 'POST',
    path: `${pathOf(thing)}/action`,
    step: `${action}-${textOf(body.host ?? '')}`,
    body: { [action]: body },
  });
}

/** With the zone, as the service shows it. */
function metadataOf({ metadata, availability_zone: zone }: ValueMap): ValueMap {
  const texts = Object.entries(mapIn(metadata)).map(([key, value]) => [key, textOf(value)]);
  return { ...Object.fromEntries(texts), ...(zone ? { availability_zone: zone } : {}) };
}

/** Hosts leave before the zone changes, and join after it. Hosts and keys that the template never named stay. */
const converge: Act = async (thing) => {
  const { properties, before } = thing;
  const shown = await existing(thing);
  const [hosts, present] = [namesIn(properties.hosts), namesIn(shown.hosts)];
  if ((properties.hosts ?? before.hosts) !== undefined)
    for (const host of present.filter((one) => !hosts.includes(one)))
      await act(thing, 'remove_host', { host });
  if (shown.name !== properties.name) {
    const body = { aggregate: { name: properties.name } };
    await thing.ask({ ...compute, method: 'PUT', path: pathOf(thing), body });
  }
  // After a failed update it is not known which keys were set.
  const isUnsure = Object.keys(before).length > 0 && before.metadata === undefined;
  const former = isUnsure ? mapIn(shown.metadata) : metadataOf(before);
  const cleared = Object.fromEntries(Object.keys(former).map((key) => [key, null]));
  const changes = Object.entries({ ...cleared, ...metadataOf(properties) }).filter(
    ([key, value]) => !isEqual(value, at(mapIn(shown.metadata), key) ?? null),
  );
  if (changes.length > 0)
    await act(thing, 'set_metadata', { metadata: Object.fromEntries(changes) });
  for (const host of new Set(hosts.filter((one) => !present.includes(one))))
    await act(thing, 'add_host', { host });
  return done();
};

const properties = {
  availability_zone: text(inPlace),
  hosts: list(text(), inPlace),
  metadata: map(undefined, { ...inPlace, default: {} }),
  name: text({ ...needed, ...inPlace }),
};

export const hostAggregate: ResourceType = {
  name: 'OS::Nova::HostAggregate',
  properties,
  attributes: {},
  show,
  create: async (thing) => {
    if (thing.physicalId !== undefined) return await converge(thing);
    const { name, availability_zone: zone } = thing.properties;
    const answer = await thing.ask({
      ...compute,
      method: 'POST',
      path: '/os-aggregates',
      body: { aggregate: { name, ...(zone ? { availability_zone: zone } : {}) } },
    });
    const { id = '', uuid = null } = mapIn(answer?.aggregate);
    return waiting({ physicalId: textOf(id), data: { uuid } });
  },
  update: converge,
  remove: async (thing) => {
    const shown = await show(thing);
    if (shown === undefined) return done();
    for (const host of namesIn(shown.hosts)) await act(thing, 'remove_host', { host });
    await thing.ask({ ...compute, method: 'DELETE', path: pathOf(thing) });
    return done();
  },
  check: async (thing) => done({ data: { uuid: (await existing(thing)).uuid ?? null } }),
  drift: async (thing) =>
    driftBetween(properties, thing.properties, await existing(thing), (own) => ({
      ...own,
      metadata: metadataOf({ metadata: own.metadata ?? {} }),
    })),
};
