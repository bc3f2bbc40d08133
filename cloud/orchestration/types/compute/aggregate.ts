/** Host aggregates. Their numeric ids are reused, so the stack identifies its own by UUID. */
import { at, isEqual, mapIn, textListIn, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { driftBetween } from '../drift.ts';
import { resourceNotFoundFailure } from '../entity.ts';
import { inPlace, list, mandatory, map, text } from '../schema.ts';
import { done, type Resource, type ResourceAction, type ResourceType, waiting } from '../type.ts';

/** The first microversion that shows the UUID. */
const compute = { service: 'compute', version: '2.41' } as const;

const pathOf = ({ physicalId = '' }: Resource) =>
  `/os-aggregates/${encodeURIComponent(physicalId)}`;

async function show(resource: Resource): Promise<ValueMap | undefined> {
  if (resource.physicalId === undefined) return undefined;
  const answer = await resource.request({ ...compute, method: 'GET', path: pathOf(resource) });
  const shown = mapIn(answer?.aggregate);
  const isOwn = shown.uuid !== undefined && shown.uuid === (resource.data.uuid ?? shown.uuid);
  return isOwn ? shown : undefined;
}

async function existing(resource: Resource): Promise<ValueMap> {
  const shown = await show(resource);
  if (shown === undefined) throw resourceNotFoundFailure('host aggregate');
  return shown;
}

async function act(resource: Resource, action: string, body: ValueMap): Promise<void> {
  await resource.request({
    ...compute,
    method: 'POST',
    path: `${pathOf(resource)}/action`,
    step: `${action}-${textOf(body.host ?? '')}`,
    body: { [action]: body },
  });
}

function metadataOf({ metadata, availability_zone: zone }: ValueMap): ValueMap {
  const texts = Object.entries(mapIn(metadata)).map(([key, value]) => [key, textOf(value)]);
  return { ...Object.fromEntries(texts), ...(zone ? { availability_zone: zone } : {}) };
}

/** Removes hosts before the zone changes, and adds them after. Unmanaged hosts and keys stay. */
const converge: ResourceAction = async (resource) => {
  const { properties, before } = resource;
  const shown = await existing(resource);
  const [hosts, present] = [textListIn(properties.hosts), textListIn(shown.hosts)];
  if ((properties.hosts ?? before.hosts) !== undefined)
    for (const host of present.filter((one) => !hosts.includes(one)))
      await act(resource, 'remove_host', { host });
  if (shown.name !== properties.name) {
    const body = { aggregate: { name: properties.name } };
    await resource.request({ ...compute, method: 'PUT', path: pathOf(resource), body });
  }
  // After a failed update it is not known which keys were set.
  const isUnsure = Object.keys(before).length > 0 && before.metadata === undefined;
  const former = isUnsure ? mapIn(shown.metadata) : metadataOf(before);
  const cleared = Object.fromEntries(Object.keys(former).map((key) => [key, null]));
  const changes = Object.entries({ ...cleared, ...metadataOf(properties) }).filter(
    ([key, value]) => !isEqual(value, at(mapIn(shown.metadata), key) ?? null),
  );
  if (changes.length > 0)
    await act(resource, 'set_metadata', { metadata: Object.fromEntries(changes) });
  for (const host of new Set(hosts.filter((one) => !present.includes(one))))
    await act(resource, 'add_host', { host });
  return done();
};

const properties = {
  availability_zone: text(inPlace),
  hosts: list(text(), inPlace),
  metadata: map(undefined, { ...inPlace, default: {} }),
  name: text({ ...mandatory, ...inPlace }),
};

export const hostAggregate: ResourceType = {
  name: 'OS::Nova::HostAggregate',
  properties,
  attributes: {},
  show,
  create: async (resource) => {
    if (resource.physicalId !== undefined) return await converge(resource);
    const { name, availability_zone: zone } = resource.properties;
    const answer = await resource.request({
      ...compute,
      method: 'POST',
      path: '/os-aggregates',
      body: { aggregate: { name, ...(zone ? { availability_zone: zone } : {}) } },
    });
    const { id = '', uuid = null } = mapIn(answer?.aggregate);
    return waiting({ physicalId: textOf(id), data: { uuid } });
  },
  update: converge,
  remove: async (resource) => {
    const shown = await show(resource);
    if (shown === undefined) return done();
    for (const host of textListIn(shown.hosts)) await act(resource, 'remove_host', { host });
    await resource.request({ ...compute, method: 'DELETE', path: pathOf(resource) });
    return done();
  },
  check: async (resource) => done({ data: { uuid: (await existing(resource)).uuid ?? null } }),
  drift: async (resource) =>
    driftBetween(properties, resource.properties, await existing(resource), (own) => ({
      ...own,
      metadata: metadataOf({ metadata: own.metadata ?? {} }),
    })),
};
