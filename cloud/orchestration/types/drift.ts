/** Drift detection: compares a resource's properties with what its service reports. */
import { at, isEqual, isList, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { Schema } from './schema.ts';

/** The actual values of drifted, updatable properties. `toBody` converts to API fields. */
export function driftBetween(
  schema: Schema,
  properties: ValueMap,
  shown: ValueMap,
  toBody: (properties: ValueMap) => ValueMap,
): ValueMap {
  const whole = toBody(properties);
  const drift: Record<string, Value> = {};
  for (const [name, { updates }] of Object.entries(schema)) {
    if (updates !== true || at(properties, name) === undefined) continue;
    const { [name]: _, ...others } = properties;
    const without = toBody(others);
    for (const [field, expected] of Object.entries(whole)) {
      const now = at(shown, field);
      const isOther = now !== undefined && !agrees(expected, now, growing.has(field));
      // Counts only if this property determines the field.
      if (isOther && !isEqual(expected, at(without, field) ?? null)) drift[name] = now;
    }
  }
  return drift;
}

export const pickProperties = (properties: ValueMap, names: readonly string[]): ValueMap =>
  Object.fromEntries(Object.entries(properties).filter(([name]) => names.includes(name)));

const isAddress = /^(?=.*:)[0-9a-f:.]+(\/\d+)?$/i;

/** SLAAC subnets add an address to each port, whatever was requested. */
const growing: ReadonlySet<string> = new Set(['fixed_ips', 'external_fixed_ips']);

/** Services add fields to what they receive, and may reorder lists. */
function agrees(expected: Value, now: Value, grows = false): boolean {
  if (isList(expected))
    return (
      isList(now) &&
      (grows || expected.length === now.length) &&
      expected.every((one) => now.some((other) => agrees(one, other)))
    );
  if (isMap(expected))
    return (
      isMap(now) &&
      Object.entries(expected).every(([name, one]) =>
        agrees(one, at(now, name) ?? null, growing.has(name)),
      )
    );
  return plain(expected) === plain(now);
}

function plain(value: Value): string {
  const text = value === null ? '' : typeof value === 'object' ? JSON.stringify(value) : `${value}`;
  return isAddress.test(text) ? text.toLowerCase() : text;
}
