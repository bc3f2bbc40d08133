/** Requests to the network service for the types of a VPC. */
import { isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { gone, idOf, whileInUse } from '../entity.ts';
import { list, map, needed, text } from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType } from '../type.ts';
import { mapsIn } from './ec2.ts';

export type Entity = 'network' | 'subnet' | 'router' | 'port';

const service = 'network';
const pathOf = (entity: Entity, id: Value | undefined) =>
  `/v2.0/${entity}s/${encodeURIComponent(textOf(id ?? ''))}`;

export const tagged = { Tags: list(map({ Key: text(needed), Value: text(needed) })) };

export async function listed(thing: Resource, entity: Entity, filters: Record<string, string>) {
  const path = `/v2.0/${entity}s?${new URLSearchParams(filters)}`;
  return mapsIn((await thing.ask({ service, method: 'GET', path }))?.[`${entity}s`]);
}

export async function find(thing: Resource, entity: Entity, id: Value | undefined) {
  const shown = (await thing.ask({ service, method: 'GET', path: pathOf(entity, id) }))?.[entity];
  return isMap(shown) ? shown : undefined;
}

export async function get(
  thing: Resource,
  entity: Entity,
  id: Value | undefined,
): Promise<ValueMap> {
  const shown = await find(thing, entity, id);
  if (shown === undefined) throw gone(`${entity} ${textOf(id ?? '')}`);
  return shown;
}

export const put = (
  thing: Resource,
  entity: Entity,
  id: Value | undefined,
  body: ValueMap,
  to = '',
) => thing.ask({ service, method: 'PUT', path: pathOf(entity, id) + to, body });

/** Once for an action; it has the resource's physical name. */
export async function post(thing: Resource, entity: Entity, fields: ValueMap): Promise<string> {
  const body = { [entity]: { name: thing.physicalName, ...fields } };
  const path = `/v2.0/${entity}s`;
  return idOf(await thing.ask({ service, method: 'POST', path, body, step: entity }), entity);
}

/** Creates what the resource is, with its `Tags` as tags of the form `Key=Value`. */
export async function create(thing: Resource, entity: Entity, fields: ValueMap): Promise<string> {
  const id = thing.physicalId ?? (await post(thing, entity, fields));
  thing.created(id);
  const tags = mapsIn(thing.properties.Tags).map(
    ({ Key: key = '', Value: value = '' }) => `${textOf(key)}=${textOf(value)}`,
  );
  if (tags.length > 0) await put(thing, entity, id, { tags }, '/tags');
  return id;
}

export const remove = (thing: Resource, entity: Entity, id: Value | undefined) =>
  thing.ask({ service, method: 'DELETE', path: pathOf(entity, id) });

/** Waits for a while if what it takes away is still in use. */
export async function patiently(thing: Resource, work: () => Promise<unknown>): Promise<Progress> {
  try {
    if (thing.physicalId !== undefined) await work();
    return done();
  } catch (error) {
    return whileInUse(error, thing);
  }
}

export const actsOf = (entity: Entity) =>
  ({
    remove: (thing) => patiently(thing, () => remove(thing, entity, thing.physicalId)),
    show: (thing) => find(thing, entity, thing.physicalId),
    check: async (thing) => {
      await get(thing, entity, thing.physicalId);
      return done();
    },
  }) satisfies Partial<ResourceType>;
