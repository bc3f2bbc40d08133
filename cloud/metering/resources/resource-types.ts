/** Routes of resource types and their attributes. */
import Type from 'typebox';
import { isFailure } from '#common';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { deleteRows, findRows } from '#core/state';
import { json, type MeteringCaller, parameter, type Request, route } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { conflict, invalid } from '../failures.ts';
import {
  type Attribute,
  type ResourceType,
  resourceTypeOf,
  type StoredAttribute,
  toStoredAttribute,
} from '../search/resource-types.ts';

const length = (least: number) => Type.Optional(Type.Integer({ minimum: least, maximum: 256 }));
const bound = Type.Optional(Type.Union([Type.Number(), Type.Null()]));
const options = Type.Optional(Type.Object({ fill: Type.Optional(Type.Unknown()) }));
const attribute = closedObject({
  type: Type.Enum(['string', 'uuid', 'number', 'bool', 'datetime']),
  required: Type.Optional(Type.Boolean()),
  min_length: length(0),
  max_length: length(1),
  min: bound,
  max: bound,
  options,
});
type AttributeInput = Type.Static<typeof attribute>;

const path = '/v1/resource_type';
const one = `${path}/:resource_type`;
const attributesMax = 100;

const view = ({ name, attributes }: ResourceType) => ({ name, attributes, state: 'active' });

export function resourceTypeRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const present = (request: Request) =>
    resourceTypeOf(core.db, parameter(request, 'resource_type'));
  const names = () => core.db.selectFrom('metering_resource_type').selectAll().orderBy('name');
  return [
    route.get('/v1/resource', {
      policy: 'any-token',
      handle: async ({ baseUrl }) => ({
        body: Object.fromEntries(
          (await names().execute()).map(({ name }) => [name, `${baseUrl}/v1/resource/${name}`]),
        ),
      }),
    }),
    route.get(path, {
      policy: 'list resource type',
      handle: async () => ({
        body: (await names().execute()).map(({ name, attributes }) =>
          view({ name, attributes: JSON.parse(attributes) }),
        ),
      }),
    }),
    route.post(path, {
      policy: 'create resource type',
      mediaTypes: json,
      body: closedObject({
        name: Type.String({ minLength: 1, maxLength: 255, pattern: '^[^/]+$' }),
        attributes: Type.Optional(Type.Record(Type.String(), attribute)),
      }),
      handle: async (request) => {
        const { name, attributes = {} } = request.body;
        const type = { name, attributes: attributesOf(attributes) };
        const added = await core.db
          .insertInto('metering_resource_type')
          .values({ name, attributes: JSON.stringify(type.attributes) })
          .onConflict((clash) => clash.column('name').doNothing())
          .executeTakeFirst();
        if (added.numInsertedOrUpdatedRows !== 1n)
          throw conflict(`Resource type ${name} already exists`);
        const location = `${request.baseUrl}${path}/${encodeURIComponent(name)}`;
        return { status: 201, headers: { Location: location }, body: view(type) };
      },
    }),
    route.get(one, {
      policy: 'get resource type',
      handle: async (request) => ({ body: view(await present(request)) }),
    }),
    route.patch(one, {
      policy: 'update resource type',
      mediaTypes: ['application/json-patch+json'],
      body: Type.Array(
        closedObject({
          op: Type.Enum(['add', 'remove']),
          path: Type.String({ pattern: '^/attributes/[^/]+$', maxLength: 80 }),
          value: Type.Optional(attribute),
        }),
        { maxItems: attributesMax },
      ),
      handle: (request) => patched(core, request, request.body),
    }),
    route.delete(one, {
      policy: 'delete resource type',
      handle: async (request) => {
        const { name } = await present(request);
        await core.change(async (tx) => {
          const used = await tx
            .selectFrom('metering_resource')
            .select('id')
            .where('type', '=', name)
            .limit(1)
            .executeTakeFirst();
          if (used !== undefined || name === 'generic')
            throw invalid(`Resource type ${name} is still in use`);
          await deleteRows(tx, 'metering_resource_type', { name });
        });
        return { status: 204 };
      },
    }),
  ];
}

const reserved = new Set(
  [
    'id type metrics revision revision_start revision_end started_at ended_at user_id project_id created_by_user_id',
    'created_by_project_id get_metric creator original_resource_id lifespan',
  ].flatMap((names) => names.split(' ')),
);

function attributesOf(input: Readonly<Record<string, AttributeInput>>): ResourceType['attributes'] {
  if (Object.keys(input).length > attributesMax)
    throw invalid(`A resource type can have at most ${attributesMax} attributes. Remove some`);
  return Object.fromEntries(
    Object.entries(input).map(([name, one]) => {
      if (!/^[a-zA-Z0-9][\w-]{0,62}$/.test(name) || reserved.has(name))
        throw invalid(`Invalid input: Resource attribute name ${name.slice(0, 64)} is invalid`);
      return [name, attributeOf(one)];
    }),
  );
}

function attributeOf(input: AttributeInput): Attribute {
  const { type, required = true } = input;
  const bounds = {
    min_length: 'string',
    max_length: 'string',
    min: 'number',
    max: 'number',
  } as const;
  for (const [bound, of] of Object.entries(bounds))
    if (of !== type && (input[bound as keyof typeof bounds] ?? null) !== null)
      throw invalid(`Invalid input: ${bound} is for attributes of type ${of}, not ${type}`);
  const ordered = (least: number, most: number) => {
    if (least > most)
      throw invalid(
        `Invalid input: Resource attribute value min (or min_length) ${least} must be less than or equal to max (or max_length) ${most}!`,
      );
  };
  if (type === 'string') {
    const { min_length = 0, max_length = 255 } = input;
    ordered(min_length, max_length);
    return { type, required, min_length, max_length };
  }
  if (type !== 'number') return { type, required };
  const { min = null, max = null } = input;
  ordered(min ?? Number.NEGATIVE_INFINITY, max ?? Number.POSITIVE_INFINITY);
  return { type, required, min, max };
}

interface PatchStep {
  readonly op: 'add' | 'remove';
  readonly path: string;
  readonly value?: AttributeInput;
}

async function patched(
  core: MeteringCore,
  request: Request,
  steps: readonly PatchStep[],
): Promise<ApiReply> {
  const name = parameter(request, 'resource_type');
  const type = await core.change(async (tx) => {
    const before = await resourceTypeOf(tx, name);
    const attributes = { ...before.attributes };
    const fills: Record<string, StoredAttribute> = {};
    for (const { op, path: pointer, value } of steps) {
      const key = pointer.slice('/attributes/'.length).replaceAll('~1', '/').replaceAll('~0', '~');
      if (op === 'remove') {
        if (!Object.hasOwn(attributes, key))
          throw invalid(`can't remove a non-existent object '${key.slice(0, 64)}'`);
        delete attributes[key];
        continue;
      }
      if (value === undefined) throw invalid("The operation does not contain a 'value' member.");
      const spec = attributesOf({ [key]: value })[key];
      if (spec === undefined) continue;
      const present = attributes[key];
      if (present !== undefined && present.type !== spec.type)
        throw invalid(
          `Type update is not available yet. Changing ${present.type} to ${spec.type} for attribute ${key} of resource ${name}`,
        );
      const fill = value.options?.fill;
      if (fill !== undefined && fill !== null) fills[key] = filled(key, spec, fill, core.nowUs());
      else if (spec.required && present?.required !== true)
        throw invalid(
          `Invalid input: Option 'fill' of resource attribute ${key} is invalid: must not be empty if required=True`,
        );
      attributes[key] = spec;
    }
    await tx
      .updateTable('metering_resource_type')
      .set({ attributes: JSON.stringify(attributes) })
      .where('name', '=', name)
      .execute();
    await refit(tx, name, attributes, fills);
    return { name, attributes };
  });
  return { body: view(type) };
}

function filled(name: string, spec: Attribute, fill: unknown, nowUs: number): StoredAttribute {
  try {
    return toStoredAttribute(name, spec, fill, nowUs);
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    const why = String(error.facts.reason).replace(/ for dictionary value.*/, '');
    throw invalid(`Invalid input: Option 'fill' of resource attribute ${name} is invalid: ${why}`);
  }
}

/** Removes deleted attributes from existing resources, and fills in new required ones. */
async function refit(
  tx: Tx,
  type: string,
  attributes: ResourceType['attributes'],
  fills: Readonly<Record<string, StoredAttribute>>,
): Promise<void> {
  const rows = await findRows(tx, 'metering_resource', { type }, ['id', 'revision', 'attributes']);
  for (const row of rows) {
    const present = JSON.parse(row.attributes) as Record<string, StoredAttribute>;
    const retained = Object.entries({ ...fills, ...present }).filter(([name]) =>
      Object.hasOwn(attributes, name),
    );
    const text = JSON.stringify(Object.fromEntries(retained));
    if (text === row.attributes) continue;
    await tx
      .updateTable('metering_resource')
      .set({ attributes: text })
      .where('id', '=', row.id)
      .where('revision', '=', row.revision)
      .execute();
  }
}
