/** Builds resource types whose create, update, delete and show each take one request. */
import { Failure } from '#common';
import { at, isEqual, isMap, mapAt } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { driftBetween } from './drift.ts';
import { inPlace, list, map, type Schema, text } from './schema.ts';
import {
  done,
  type Progress,
  type Resource,
  type ResourceType,
  type Service,
  waiting,
} from './type.ts';

export interface Entity {
  readonly name: string;
  /** `port`, as in `/v2.0/ports` and `{"port": …}`. */
  readonly entity: string;
  /** The path may include a parent resource that the properties name. */
  readonly path: string | ((properties: ValueMap) => string);
  readonly properties: Schema;
  readonly attributes: Readonly<Record<string, string>>;
  /** The creation request's body. An update sends only the fields that differ. */
  body(properties: ValueMap, resource: Resource): ValueMap;
  /** Keys of `value_specs` that the type interprets itself. */
  readonly ownSpecs?: readonly string[];
  /** Whether the name defaults to the physical name. */
  readonly named?: boolean;
  /** Its service has no route for tags. */
  readonly hasTagsInBody?: true;
  readonly after?: (resource: Resource, id: string) => Promise<void>;
  attribute?: ResourceType['attribute'];
  readonly updates?: boolean;
  /** Values for fields that an update removes from the template. Other fields are unchanged. */
  readonly cleared?: ValueMap;
  /** Detects drift that the body does not cover. */
  readonly drift?: (resource: Resource) => Promise<ValueMap>;
  readonly leave?: (resource: Resource) => Promise<void>;
  readonly prepare?: (resource: Resource) => Promise<void>;
  /** Defaults to the network service. */
  readonly service?: Service;
  readonly version?: string;
  /** The update method. The default is PUT. */
  readonly change?: 'PATCH';
}

export const tags = { tags: list(text(), inPlace) };
export const valueSpecs = { value_specs: map(undefined, { ...inPlace, default: {} }) };

/** How long the deletion of a resource that is still in use is retried. */
const patienceMs = 120_000;

export function entityType(declared: Entity): ResourceType {
  const { name, entity, properties, attributes } = declared;
  const show = async (resource: Resource): Promise<ValueMap | undefined> => {
    if (resource.physicalId === undefined) return undefined;
    const answer = await resource.request({
      ...atService(declared),
      method: 'GET',
      path: `${pathOf(declared, resource)}/${resource.physicalId}`,
    });
    return mapAt(answer, entity);
  };
  return {
    name,
    properties,
    attributes,
    show,
    create: async (resource) => {
      const id = resource.physicalId ?? (await create(declared, resource));
      resource.created(id);
      await setTags(declared, resource, id, []);
      await declared.after?.(resource, id);
      return done({ physicalId: id });
    },
    ...(declared.updates === false
      ? {}
      : { update: (resource: Resource) => update(declared, resource) }),
    remove: (resource) => removeEntity(resource, declared),
    check: checkExists(entity, show),
    drift: async (resource) => {
      const toBody = (of: ValueMap): ValueMap => {
        const all = at(of, 'tags');
        // `shared` also depends on other resources, so it is not compared.
        const { shared: _, ...body } = bodyOf(declared, of, resource);
        return { ...body, ...(all === undefined ? {} : { tags: all }) };
      };
      return {
        ...driftBetween(properties, resource.properties, (await show(resource)) ?? {}, toBody),
        ...(await declared.drift?.(resource)),
      };
    },
    attribute:
      declared.attribute ??
      (async (resource, attribute) => at((await show(resource)) ?? {}, attribute) ?? null),
  };
}

/** The query that keeps a deleted server or volume restorable, when an update retires it. */
export const retirementQuery = ({ removal, restorableSeconds: seconds }: Resource): string =>
  removal === 'retired' && seconds > 0 ? `?retire_for=${seconds}` : '';

/** The resource exists and has its data, but is not in the state that a check expects. */
export const resourceNotReady = (what: string, status: string): Failure =>
  new Failure(
    'invalid',
    'resource-unready',
    `The ${what} is ${status}. Check it in its service, then update the stack`,
    { worded: true },
  );

export const actionFailure = (code: string, why: string): Failure =>
  new Failure('invalid', code, why, { worded: true });
export const refused = (why: string): Failure => actionFailure('stack-validation', why);
export const inError = (why: string): Failure => actionFailure('resource-in-error', why);

export const resourceNotFoundFailure = (what: string): Failure =>
  new Failure(
    'missing',
    'resource-gone',
    `The ${what} no longer exists. Update the stack with --converge to re-create it`,
    { worded: true },
  );

const atService = ({ service = 'network', version }: Pick<Entity, 'service' | 'version'>) => ({
  service,
  ...(version === undefined ? {} : { version }),
});

const pathOf = ({ path }: Entity, { properties }: Resource): string =>
  typeof path === 'string' ? path : path(properties);

async function create(declared: Entity, resource: Resource): Promise<string> {
  await declared.prepare?.(resource);
  const body = bodyOf(declared, resource.properties, resource);
  const answer = await resource.request({
    ...atService(declared),
    method: 'POST',
    path: pathOf(declared, resource),
    body: { [declared.entity]: body },
  });
  return idOf(answer, declared.entity);
}

function bodyOf(declared: Entity, properties: ValueMap, resource: Resource): ValueMap {
  const { value_specs: specs, tags: _tags, ...rest } = properties;
  const own = declared.body(declared.hasTagsInBody ? properties : rest, resource);
  const named = declared.named === false ? {} : { name: at(rest, 'name') ?? resource.physicalName };
  const passed = Object.entries(isMap(specs) ? specs : {}).filter(
    ([key]) => !declared.ownSpecs?.includes(key),
  );
  return { ...named, ...own, ...Object.fromEntries(passed) };
}

export function idOf(answer: ValueMap | undefined, entity: string): string {
  const id = mapAt(answer, entity)?.id;
  if (typeof id === 'string') return id;
  throw new Error(`The response of the service contains no ${entity}. Update the stack to retry`);
}

async function update(declared: Entity, resource: Resource): Promise<Progress> {
  const id = resource.physicalId ?? '';
  const before = bodyOf(declared, resource.before, resource);
  const after = bodyOf(declared, resource.properties, resource);
  const resets = Object.entries(declared.cleared ?? {}).filter(
    ([key]) => at(before, key) !== undefined && at(after, key) === undefined,
  );
  const changed = [...resets, ...Object.entries(after)].filter(
    ([key, value]) => !isEqual(value, at(before, key) ?? null),
  );
  if (changed.length > 0)
    await resource.request({
      ...atService(declared),
      method: declared.change ?? 'PUT',
      path: `${pathOf(declared, resource)}/${id}`,
      body: { [declared.entity]: Object.fromEntries(changed) },
    });
  await setTags(declared, resource, id, at(resource.before, 'tags') ?? []);
  await declared.after?.(resource, id);
  return done();
}

async function setTags(
  declared: Entity,
  resource: Resource,
  id: string,
  before: Value,
): Promise<void> {
  const desired = at(resource.properties, 'tags') ?? [];
  if (declared.hasTagsInBody || isEqual(desired, before)) return;
  await resource.request({
    ...atService(declared),
    method: 'PUT',
    path: `${pathOf(declared, resource)}/${id}/tags`,
    body: { tags: desired },
  });
}

async function removeEntity(resource: Resource, declared: Entity): Promise<Progress> {
  if (resource.physicalId === undefined) return done();
  try {
    await declared.leave?.(resource);
    await resource.request({
      ...atService(declared),
      method: 'DELETE',
      path: `${pathOf(declared, resource)}/${resource.physicalId}`,
    });
    return done();
  } catch (error) {
    return whileInUse(error, resource);
  }
}

/** Retries a conflict for a while, because a server's ports are deleted shortly after it. */
export function whileInUse(error: unknown, resource: Resource): Progress {
  const isConflict = error instanceof Error && 'kind' in error && error.kind === 'conflict';
  if (!isConflict || resource.nowMs - resource.begunMs > patienceMs) throw error;
  return waiting();
}

export const checkExists =
  (what: string, show: (resource: Resource) => Promise<unknown>) =>
  async (resource: Resource): Promise<Progress> => {
    if ((await show(resource)) === undefined) throw resourceNotFoundFailure(what);
    return done();
  };

export const removeAt =
  (service: Service, pathOf: (id: string) => string) =>
  async (resource: Resource): Promise<Progress> => {
    if (resource.physicalId !== undefined)
      await resource.delete(service, pathOf(resource.physicalId));
    return done();
  };
