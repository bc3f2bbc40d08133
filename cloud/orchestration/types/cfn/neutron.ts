/** Requests to the network service for the types of a VPC. */
import { bestRanked } from '#common/input/only-match';
import { isDefaultExternal } from '../../resource-runtime/lookups.ts';
import { isMap, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { idOf, resourceNotFoundFailure, whileInUse } from '../entity.ts';
import { list, mandatory, map, text } from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType } from '../type.ts';

export type Entity = 'network' | 'subnet' | 'router' | 'port';

const service = 'network';
const pathOf = (entity: Entity, id: Value | undefined) =>
  `/v2.0/${entity}s/${encodeURIComponent(textOf(id ?? ''))}`;

export const tagged = { Tags: list(map({ Key: text(mandatory), Value: text(mandatory) })) };

export async function listed(resource: Resource, entity: Entity, filters: Record<string, string>) {
  const path = `/v2.0/${entity}s?${new URLSearchParams(filters)}`;
  return mapsIn((await resource.get(service, path))?.[`${entity}s`]);
}

/** The default external network, or else all that the project may use. */
export const externalNetworks = async (resource: Resource) =>
  bestRanked(await listed(resource, 'network', { 'router:external': 'true' }), [isDefaultExternal]);

export async function find(resource: Resource, entity: Entity, id: Value | undefined) {
  const shown = (await resource.get(service, pathOf(entity, id)))?.[entity];
  return isMap(shown) ? shown : undefined;
}

export async function get(
  resource: Resource,
  entity: Entity,
  id: Value | undefined,
): Promise<ValueMap> {
  const shown = await find(resource, entity, id);
  if (shown === undefined) throw resourceNotFoundFailure(`${entity} ${textOf(id ?? '')}`);
  return shown;
}

export const put = (
  resource: Resource,
  entity: Entity,
  id: Value | undefined,
  body: ValueMap,
  to = '',
) => resource.put(service, pathOf(entity, id) + to, body);

/** Creates the entity once for each action, under the resource's physical name. */
export async function post(resource: Resource, entity: Entity, fields: ValueMap): Promise<string> {
  const body = { [entity]: { name: resource.physicalName, ...fields } };
  const path = `/v2.0/${entity}s`;
  return idOf(
    await resource.request({ service, method: 'POST', path, body, step: entity }),
    entity,
  );
}

/** Creates the resource's own entity, with its `Tags` in the form `Key=Value`. */
export async function create(
  resource: Resource,
  entity: Entity,
  fields: ValueMap,
): Promise<string> {
  const id = resource.physicalId ?? (await post(resource, entity, fields));
  resource.created(id);
  const tags = mapsIn(resource.properties.Tags).map(
    ({ Key: key = '', Value: value = '' }) => `${textOf(key)}=${textOf(value)}`,
  );
  if (tags.length > 0) await put(resource, entity, id, { tags }, '/tags');
  return id;
}

export const remove = (resource: Resource, entity: Entity, id: Value | undefined) =>
  resource.delete(service, pathOf(entity, id));

export async function retryWhileInUse(
  resource: Resource,
  work: () => Promise<unknown>,
): Promise<Progress> {
  try {
    if (resource.physicalId !== undefined) await work();
    return done();
  } catch (error) {
    return whileInUse(error, resource);
  }
}

export const entityActions = (entity: Entity) =>
  ({
    remove: (resource) =>
      retryWhileInUse(resource, () => remove(resource, entity, resource.physicalId)),
    show: (resource) => find(resource, entity, resource.physicalId),
    check: async (resource) => {
      await get(resource, entity, resource.physicalId);
      return done();
    },
  }) satisfies Partial<ResourceType>;
