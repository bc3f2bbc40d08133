/** Classifies a change of properties as no change, an update in place or a replacement. */
import { at, isEqual } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { ResourceType } from '../types/type.ts';

export interface PropertyChange {
  readonly property: string;
  readonly before: Value;
  /** Undefined if the value is known only during the update. */
  readonly after: Value | undefined;
  readonly replaces: boolean;
}

export interface Comparison {
  readonly effect: 'none' | 'update' | 'replace';
  readonly changes: readonly PropertyChange[];
}

/** Policy properties control how an update is done, and cause none themselves. */
const isPolicy = (name: string): boolean => name.endsWith('_policy');

export function compare(
  type: Pick<ResourceType, 'properties' | 'update' | 'anyProperty'> & {
    readonly replaces?: ResourceType['replaces'] | undefined;
  },
  before: ValueMap,
  after: ValueMap,
  unknown: ReadonlySet<string> = new Set(),
): Comparison {
  const names = new Set([...Object.keys(before), ...Object.keys(after), ...unknown]);
  // An unknown property is assumed to have some value.
  const assumed = { ...after, ...Object.fromEntries([...unknown].map((name) => [name, ''])) };
  const changes = [...names]
    .filter(
      (name) => unknown.has(name) || !isEqual(at(before, name) ?? null, at(after, name) ?? null),
    )
    .map((property): PropertyChange => {
      const declared = Object.hasOwn(type.properties, property)
        ? type.properties[property]
        : undefined;
      const inPlace =
        type.anyProperty === true || (declared?.updates === true && type.update !== undefined);
      return {
        property,
        before: at(before, property) ?? null,
        after: unknown.has(property) ? undefined : (at(after, property) ?? null),
        replaces: !inPlace || type.replaces?.(property, before, assumed) === true,
      };
    });
  const counting = changes.filter(({ property }) => !isPolicy(property));
  if (counting.length === 0) return { effect: changes.length === 0 ? 'none' : 'update', changes };
  return { effect: counting.some((one) => one.replaces) ? 'replace' : 'update', changes };
}
