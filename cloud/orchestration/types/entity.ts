/** What most things of services have in common: made, changed, removed and shown by one request each. */
import { Failure } from '#common';
import { at, isEqual, isMap, type Value, type ValueMap } from '../template/value.ts';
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
  /** The body of its creation; of a change, what has changed. */
  body(properties: ValueMap, thing: Resource): ValueMap;
  /** Keys of `value_specs` that the type interprets itself. */
  readonly ownSpecs?: readonly string[];
  /** Whether it has a name that is made up when nobody says. */
  readonly named?: boolean;
  /** Its service has no route for tags. */
  readonly hasTagsInBody?: true;
  readonly after?: (thing: Resource, id: string) => Promise<void>;
  attribute?: ResourceType['attribute'];
  readonly updates?: boolean;
  /** What becomes of parts of the body that a template takes away; others stay as they are. */
  readonly cleared?: ValueMap;
  /** What others have changed that its body does not say. */
  readonly drift?: (thing: Resource) => Promise<ValueMap>;
  /** Before it goes. */
  readonly leave?: (thing: Resource) => Promise<void>;
  /** Before it is made. */
  readonly prepare?: (thing: Resource) => Promise<void>;
  /** The network service unless said. */
  readonly service?: Service;
  readonly version?: string;
  /** How a change is asked for: PUT unless said. */
  readonly change?: 'PATCH';
}

export const tags = { tags: list(text(), inPlace) };
export const valueSpecs = { value_specs: map(undefined, { ...inPlace, default: {} }) };

/** A thing that another one still uses is asked for again for so long. */
const patienceMs = 120_000;

export function entityType(declared: Entity): ResourceType {
  const { name, entity, properties, attributes } = declared;
  const show = async (thing: Resource): Promise<ValueMap | undefined> => {
    if (thing.physicalId === undefined) return undefined;
    const answer = await thing.ask({
      ...atService(declared),
      method: 'GET',
      path: `${pathOf(declared, thing)}/${thing.physicalId}`,
    });
    const shown = answer && at(answer, entity);
    return isMap(shown) ? shown : undefined;
  };
  return {
    name,
    properties,
    attributes,
    show,
    create: async (thing) => {
      const id = thing.physicalId ?? (await create(declared, thing));
      thing.created(id);
      await setTags(declared, thing, id, []);
      await declared.after?.(thing, id);
      return done({ physicalId: id });
    },
    ...(declared.updates === false ? {} : { update: (thing: Resource) => update(declared, thing) }),
    remove: (thing) => removeEntity(thing, declared),
    check: async (thing) => {
      if ((await show(thing)) === undefined) throw gone(entity);
      return done();
    },
    drift: async (thing) => {
      const said = (of: ValueMap): ValueMap => {
        const all = at(of, 'tags');
        // Whether it is shared follows from other resources, too.
        const { shared: _, ...body } = bodyOf(declared, of, thing);
        return { ...body, ...(all === undefined ? {} : { tags: all }) };
      };
      return {
        ...driftBetween(properties, thing.properties, (await show(thing)) ?? {}, said),
        ...(await declared.drift?.(thing)),
      };
    },
    attribute:
      declared.attribute ??
      (async (thing, attribute) => at((await show(thing)) ?? {}, attribute) ?? null),
  };
}

/** What makes the DELETE of a server or volume keep it restorable, where that is due. */
export const retirementQuery = ({ removal, restorableSeconds: seconds }: Resource): string =>
  removal === 'retired' && seconds > 0 ? `?retire_for=${seconds}` : '';

/** It exists and has its data, but is not in the state that a check expects. */
export const unready = (what: string, status: string): Failure =>
  new Failure(
    'invalid',
    'resource-unready',
    `The ${what} is ${status}. Check it in its service, then update the stack`,
    { worded: true },
  );

export const gone = (what: string): Failure =>
  new Failure(
    'missing',
    'resource-gone',
    `The ${what} no longer exists. Update the stack with --converge to re-create it`,
    { worded: true },
  );

/** Whom to ask, and in which version. */
const atService = ({ service = 'network', version }: Pick<Entity, 'service' | 'version'>) => ({
  service,
  ...(version === undefined ? {} : { version }),
});

const pathOf = ({ path }: Entity, { properties }: Resource): string =>
  typeof path === 'string' ? path : path(properties);

async function create(declared: Entity, thing: Resource): Promise<string> {
  await declared.prepare?.(thing);
  const body = bodyOf(declared, thing.properties, thing);
  const answer = await thing.ask({
    ...atService(declared),
    method: 'POST',
    path: pathOf(declared, thing),
    body: { [declared.entity]: body },
  });
  return idOf(answer, declared.entity);
}

function bodyOf(declared: Entity, properties: ValueMap, thing: Resource): ValueMap {
  const { value_specs: specs, tags: _tags, ...rest } = properties;
  const own = declared.body(declared.hasTagsInBody ? properties : rest, thing);
  const named = declared.named === false ? {} : { name: at(rest, 'name') ?? thing.physicalName };
  const passed = Object.entries(isMap(specs) ? specs : {}).filter(
    ([key]) => !declared.ownSpecs?.includes(key),
  );
  return { ...named, ...own, ...Object.fromEntries(passed) };
}

export function idOf(answer: ValueMap | undefined, entity: string): string {
  const made = answer && at(answer, entity);
  const id = isMap(made) ? at(made, 'id') : undefined;
  if (typeof id === 'string') return id;
  throw new Error(`The response of the service contains no ${entity}. Update the stack to retry`);
}

async function update(declared: Entity, thing: Resource): Promise<Progress> {
  const id = thing.physicalId ?? '';
  const before = bodyOf(declared, thing.before, thing);
  const after = bodyOf(declared, thing.properties, thing);
  const gone = Object.entries(declared.cleared ?? {}).filter(
    ([key]) => at(before, key) !== undefined && at(after, key) === undefined,
  );
  const changed = [...gone, ...Object.entries(after)].filter(
    ([key, value]) => !isEqual(value, at(before, key) ?? null),
  );
  if (changed.length > 0)
    await thing.ask({
      ...atService(declared),
      method: declared.change ?? 'PUT',
      path: `${pathOf(declared, thing)}/${id}`,
      body: { [declared.entity]: Object.fromEntries(changed) },
    });
  await setTags(declared, thing, id, at(thing.before, 'tags') ?? []);
  await declared.after?.(thing, id);
  return done();
}

async function setTags(
  declared: Entity,
  thing: Resource,
  id: string,
  before: Value,
): Promise<void> {
  const wanted = at(thing.properties, 'tags') ?? [];
  if (declared.hasTagsInBody || isEqual(wanted, before)) return;
  await thing.ask({
    ...atService(declared),
    method: 'PUT',
    path: `${pathOf(declared, thing)}/${id}/tags`,
    body: { tags: wanted },
  });
}

async function removeEntity(thing: Resource, declared: Entity): Promise<Progress> {
  if (thing.physicalId === undefined) return done();
  try {
    await declared.leave?.(thing);
    await thing.ask({
      ...atService(declared),
      method: 'DELETE',
      path: `${pathOf(declared, thing)}/${thing.physicalId}`,
    });
    return done();
  } catch (error) {
    return whileInUse(error, thing);
  }
}

/** What is in use now may be free in a moment: ports of servers go a little after them. */
export function whileInUse(error: unknown, thing: Resource): Progress {
  const isConflict = error instanceof Error && 'kind' in error && error.kind === 'conflict';
  if (!isConflict || thing.nowMs - thing.begunMs > patienceMs) throw error;
  return waiting();
}
