/** Property schemas of resource types, including whether a change updates or replaces. */
import { type Constraint, constrain } from '../template/constraints.ts';
import { spend, spendOn } from '../template/meter.ts';
import { asBoolean, asNumber } from '../template/parameters.ts';
import { type Path, problem, withErrorPath } from '../template/problem.ts';
import { at, isList, isMap, isScalar, jsonOf, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';

export type Lookup =
  | 'nova.flavor'
  | 'nova.keypair'
  | 'nova.server'
  | 'glance.image'
  | 'cinder.volume'
  | 'cinder.snapshot'
  | 'cinder.backup'
  | 'cinder.vtype'
  | 'cinder.qos_specs'
  | `octavia.${'loadbalancer' | 'listener' | 'pool' | 'l7policy' | 'flavor' | 'flavorprofile'}`
  | 'neutron.network'
  | 'neutron.subnet'
  | 'neutron.port'
  | 'neutron.taas.tap_service'
  | 'neutron.router'
  | 'neutron.security_group'
  | 'neutron.subnetpool'
  | 'neutron.qos_policy';

export interface Property {
  readonly type: 'string' | 'integer' | 'number' | 'boolean' | 'list' | 'map' | 'any';
  readonly required?: true;
  readonly default?: Value;
  /** Heat's `update_allowed`. Without it, a change replaces the resource. */
  readonly updates?: true;
  readonly immutable?: true;
  readonly constraints?: readonly Constraint[];
  /** The value is the name or id of a resource in another service. */
  readonly finds?: Lookup;
  readonly item?: Property;
  /** The schema of a map. Without it, any keys are allowed. */
  readonly fields?: Schema;
  readonly formerly?: readonly string[];
}

export type Schema = Readonly<Record<string, Property>>;
type More = Omit<Property, 'type'>;

const kind =
  (type: Property['type']) =>
  (more: More = {}): Property => ({ type, ...more });

export const text = kind('string');
export const integer = kind('integer');
export const number = kind('number');
export const boolean = kind('boolean');
export const anything = kind('any');
export const map = (fields?: Schema, more: More = {}): Property =>
  kind('map')({ ...(fields === undefined ? {} : { fields }), ...more });
export const list = (item?: Property, more: More = {}): Property =>
  kind('list')({ ...(item === undefined ? {} : { item }), ...more });
export const oneOf = (values: readonly Value[], more: More = {}): Property =>
  text({ constraints: [{ allowed_values: values }], ...more });
export const lookupProperty = (finds: Lookup, more: More = {}): Property =>
  text({ finds, ...more });

/** A property of Heat that is not supported: any value but an empty one is refused. */
export const unsupported = (why: string): More => ({
  constraints: [{ length: { max: 0 }, description: `This property is not supported: ${why}` }],
});

/** Updated in place, including nested values. */
export const inPlace = { updates: true } as const;
export const fixed = { immutable: true } as const;
export const mandatory = { required: true } as const;
export const atLeast = (min: number) => ({ constraints: [{ range: { min } }] });

/** Converts properties and applies defaults. `unknown` names those that are not known yet. */
export function readProperties(
  schema: Schema,
  input: ValueMap,
  path: Path,
  unknown: ReadonlySet<string> = new Set(),
): ValueMap {
  const values = renamed(schema, input);
  const odd = Object.keys(values).find((name) => !Object.hasOwn(schema, name));
  if (odd !== undefined) throw withErrorPath(problem(`Unknown Property ${odd}`), path);
  const read: Record<string, Value> = {};
  spend(2 * Object.keys(schema).length);
  for (const [name, property] of Object.entries(schema)) {
    const isUnknown = [name, ...(property.formerly ?? [])].some((one) => unknown.has(one));
    if (isUnknown) continue;
    const value = at(values, name) ?? null;
    try {
      if (value !== null) read[name] = readValue(property, value, [...path, name]);
      else if (property.default !== undefined) read[name] = property.default;
      else if (property.required)
        throw withErrorPath(problem(`Property ${name} not assigned`), path);
    } catch (error) {
      throw withErrorPath(error, [...path, name]);
    }
  }
  return read;
}

function renamed(schema: Schema, input: ValueMap): ValueMap {
  const values: Record<string, Value> = { ...input };
  for (const [name, { formerly = [] }] of Object.entries(schema))
    for (const former of formerly) {
      const value = at(values, former);
      if (value === undefined) continue;
      delete values[former];
      if (at(values, name) === undefined || at(values, name) === null) values[name] = value;
    }
  return values;
}

function readValue(property: Property, value: Value, path: Path): Value {
  const read = converted(property, value, path);
  constrain(read, property.constraints ?? []);
  return read;
}

function converted(property: Property, value: Value, path: Path): Value {
  switch (property.type) {
    case 'string':
      if (!isScalar(value)) throw problem('Value must be a string');
      return textOf(value);
    case 'integer': {
      const whole = asNumber(value);
      if (!Number.isInteger(whole)) throw problem(`Value '${textOf(value)}' is not an integer`);
      return whole;
    }
    case 'number':
      return asNumber(value);
    case 'boolean':
      return asBoolean(value);
    case 'list':
      return readList(property, value, path);
    case 'map':
      return readMap(property, value, path);
    case 'any':
      return value;
  }
}

function readList({ item }: Property, value: Value, path: Path): Value {
  if (!isList(value)) throw problem(`"${textOf(value)}" is not a list`);
  if (item === undefined) return value;
  return value.map((one, index) => {
    const within = [...path, index];
    try {
      // As in Heat, null in a list of maps is an empty map.
      return readValue(item, one ?? (item.type === 'map' ? {} : ''), within);
    } catch (error) {
      throw withErrorPath(error, within);
    }
  });
}

function readMap({ fields }: Property, value: Value, path: Path): Value {
  const input = typeof value === 'string' ? spendOn(parsedMap(value)) : value;
  if (!isMap(input)) throw problem(`"${jsonOf(value)}" is not a map`);
  return fields === undefined ? input : readProperties(fields, input, path);
}

function parsedMap(text: string): Value {
  try {
    return JSON.parse(text) as Value;
  } catch {
    throw problem(`"${text}" is not a map`);
  }
}
