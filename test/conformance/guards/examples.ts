/** Generates valid bodies from a route's schema, so that a refusal can only be about the caller. */
import type { TSchema } from 'typebox';
import { compileSchema } from '../../../core/api/index.ts';

type Json = Readonly<Record<string, unknown>>;

/** The ID for a property of this name, or undefined if it is not a reference. */
export type Reference = (property: string) => string | undefined;

const texts = [
  'guards',
  'a1',
  '0123456789abcdef0123456789abcdef',
  '01234567-89ab-4def-8123-456789abcdef',
  '1',
  '10.3.0.0/24',
  '10.3.0.1',
  'fa:16:3e:00:00:01',
  '2999-01-01T00:00:00Z',
  'http://127.0.0.1:1/x',
  'GET',
  '/path',
  'CUSTOM_GUARDS',
  '/dev/vdb',
  '1:0',
];

/** A minimal body, and optionally one more for each property that can refer to a resource. */
export function examplesOf(
  schema: TSchema,
  reference: Reference,
  all: boolean,
): readonly unknown[] {
  const check = compileSchema(schema);
  const optional = all ? [...namesIn(schema as Json)].filter((name) => reference(name)) : [];
  return [undefined, ...optional]
    .map((also) => make(schema as Json, '', { reference, also }))
    .filter((body, at) => at === 0 || check(body) === undefined);
}

interface ExampleSpec {
  readonly reference: Reference;
  /** An optional property to include. */
  readonly also: string | undefined;
}

function namesIn(schema: unknown, names = new Set<string>()): ReadonlySet<string> {
  if (typeof schema !== 'object' || schema === null) return names;
  for (const [key, inner] of Object.entries(schema)) {
    if (key === 'properties') for (const name of Object.keys(inner)) names.add(name);
    namesIn(inner, names);
  }
  return names;
}

function fits(schema: Json, value: unknown): boolean {
  return compileSchema(schema as TSchema)(value) === undefined;
}

function listOf(value: unknown): readonly Json[] | undefined {
  return Array.isArray(value) ? value : undefined;
}

function make(schema: Json, property: string, spec: ExampleSpec): unknown {
  if ('const' in schema) return schema.const;
  const [chosen] = Array.isArray(schema.enum) ? schema.enum : [];
  if (chosen !== undefined) return chosen;
  const choices = listOf(schema.anyOf) ?? listOf(schema.oneOf);
  if (choices !== undefined) {
    const example = choices.map((choice) => make(choice, property, spec));
    return example.find((value) => value !== null && fits(schema, value)) ?? example[0];
  }
  const parts = listOf(schema.allOf);
  if (parts !== undefined)
    return Object.assign({}, ...parts.map((part) => make(part, property, spec)));
  const type = Array.isArray(schema.type) ? schema.type[0] : schema.type;
  if (type === undefined) return {};
  if (type === 'object') return makeObject(schema, spec);
  if (type === 'array') {
    const items = (schema.items ?? {}) as Json;
    return Array.from({ length: Math.max(1, Number(schema.minItems ?? 0)) }, () =>
      make(items, property, spec),
    );
  }
  if (type === 'integer' || type === 'number')
    return Number(schema.minimum ?? Number(schema.exclusiveMinimum ?? 0) + 1);
  if (type === 'boolean') return false;
  if (type === 'null') return null;
  const referenceId = spec.reference(property);
  if (referenceId !== undefined && fits(schema, referenceId)) return referenceId;
  return texts.find((text) => fits(schema, text)) ?? 'x';
}

function makeObject(schema: Json, spec: ExampleSpec): Json {
  const properties = (schema.properties ?? {}) as Readonly<Record<string, Json>>;
  const required = new Set(Array.isArray(schema.required) ? schema.required : []);
  const example: Record<string, unknown> = {};
  for (const [name, inner] of Object.entries(properties)) {
    const holds =
      spec.also !== undefined && namesIn({ properties: { [name]: inner } }).has(spec.also);
    if (required.has(name) || holds) example[name] = make(inner, name, spec);
  }
  for (const [name, inner] of Object.entries(properties)) {
    if (Object.keys(example).length >= Number(schema.minProperties ?? 0)) break;
    if (!(name in example)) example[name] = make(inner, name, spec);
  }
  const patterns = Object.entries(
    (schema.patternProperties ?? {}) as Readonly<Record<string, Json>>,
  );
  for (const [pattern, inner] of patterns) {
    const name = texts.find((text) => new RegExp(pattern).test(text));
    if (name !== undefined) example[name] = make(inner, name, spec);
  }
  return example;
}
