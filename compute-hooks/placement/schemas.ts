/** The schemas of Placement's request bodies, by microversion. */
import Type from 'typebox';
import * as fields from '../fields.ts';

const intMax = 2_147_483_647;
const idKey = Type.String({ pattern: '^[0-9a-fA-F-]{36}$' });
const classKey = Type.String({ pattern: '^[A-Z0-9_]{1,255}$' });
export const customName = Type.String({ pattern: '^CUSTOM_[A-Z0-9_]+$', maxLength: 255 });
const record = <K extends Type.TString, V extends Type.TSchema>(
  key: K,
  value: V,
  options: Type.TSchemaOptions = {},
) => Type.Record(key, value, { additionalProperties: false, ...options });

const providerName = Type.String({ minLength: 1, maxLength: 200 });
const parent = { parent_provider_uuid: fields.optional(fields.uuid) };
export const newProvider = fields.object({
  name: providerName,
  uuid: Type.Optional(fields.uuid),
});
export const newChild = fields.object({
  name: providerName,
  uuid: Type.Optional(fields.uuid),
  ...parent,
});
export const renamedProvider = fields.object({ name: providerName });
export const changedProvider = fields.object({ name: providerName, ...parent });

const generation = Type.Integer();
const count = (minimum: number) => Type.Integer({ minimum, maximum: intMax });
const inventoryFields = {
  total: count(1),
  reserved: Type.Optional(count(0)),
  min_unit: Type.Optional(count(1)),
  max_unit: Type.Optional(count(1)),
  step_size: Type.Optional(count(1)),
  allocation_ratio: Type.Optional(Type.Number({ minimum: 0, maximum: 3.4e38 })),
};
export const inventory = fields.object({
  ...inventoryFields,
  resource_provider_generation: generation,
});
export const newInventory = fields.object({
  ...inventoryFields,
  resource_class: classKey,
  resource_provider_generation: Type.Optional(generation),
});
export const allInventories = fields.object({
  resource_provider_generation: generation,
  inventories: record(
    classKey,
    fields.object({ ...inventoryFields, resource_provider_generation: Type.Optional(generation) }),
  ),
});

export const traits = fields.object({
  traits: Type.Array(classKey),
  resource_provider_generation: generation,
});
export const oldAggregates = Type.Array(fields.uuid, { uniqueItems: true });
export const aggregates = fields.object({
  aggregates: oldAggregates,
  resource_provider_generation: generation,
});
export const customClass = fields.object({ name: customName });

const amounts = record(classKey, count(1), { minProperties: 1 });
const owner = Type.String({ minLength: 1, maxLength: 255 });
const owners = { project_id: owner, user_id: owner };
const takingsList = Type.Array(
  fields.object({ resource_provider: fields.object({ uuid: fields.uuid }), resources: amounts }),
  { minItems: 1 },
);
const takings = (minProperties: number) =>
  record(idKey, fields.object({ generation: Type.Optional(generation), resources: amounts }), {
    minProperties,
  });
const counted = {
  ...owners,
  allocations: takings(0),
  consumer_generation: fields.nullable(generation),
};
const mapped = {
  ...counted,
  mappings: Type.Optional(
    record(
      Type.String({ pattern: '^[a-zA-Z0-9_-]{0,64}$' }),
      Type.Array(fields.uuid, { minItems: 1 }),
      { minProperties: 1 },
    ),
  ),
};

/** First microversion → the schema of one consumer's allocations. */
export const consumers = {
  0: fields.object({ allocations: takingsList }),
  8: fields.object({ allocations: takingsList, ...owners }),
  12: fields.object({ allocations: takings(1), ...owners }),
  13: fields.object({ allocations: takings(0), ...owners }),
  28: fields.object(counted),
  34: fields.object(mapped),
  38: fields.object({
    ...mapped,
    consumer_type: Type.String({ pattern: '^[A-Z0-9_]+$', minLength: 1, maxLength: 255 }),
  }),
} as const;

export const consumerMap = <S extends Type.TSchema>(consumer: S, minProperties = 1) =>
  record(idKey, consumer, { minProperties });

const inventoriesById = record(idKey, allInventories, { minProperties: 1 });
export const reshaperBody = <S extends Type.TSchema>(consumer: S) =>
  fields.object({ inventories: inventoriesById, allocations: consumerMap(consumer, 0) });
