/** YAQL values, with Python's semantics. An integer is a `bigint`, and any value can be a key. */
import { compareUtf8 } from '#common';
import { problem } from '../problem.ts';
import { floatOf, integerOf, isList, isMap } from '../value.ts';
import { Numeral, type Value } from '../value-types.ts';
import { spend, spendCharacters } from './budget.ts';

export type Item = null | boolean | bigint | number | string | readonly Item[] | Dict | Opaque;

/** A value that only functions can inspect, such as a regular expression or a context. */
export abstract class Opaque {
  abstract readonly typeName: string;
}

/** The result of a query. It is eager, but unlike a list it is spread by `list()` and `set()`. */
export class Iteration extends Opaque {
  readonly typeName: string = 'iterator';
  readonly items: readonly Item[];

  constructor(items: readonly Item[]) {
    super();
    this.items = items;
  }
}

export class View extends Iteration {
  override readonly typeName = 'dict view';
}

export class ItemSet extends Iteration {
  override readonly typeName = 'set';

  /** A set has no order; integers ascend, as small ones do in Python. */
  constructor(items: readonly Item[]) {
    const all = distinct(items);
    super(all.every((one) => typeof one === 'bigint') ? all.toSorted(compare) : all);
  }
}

export type Entry = readonly [key: Item, value: Item];

export class Dict {
  private readonly byKey = new Map<string, Entry>();

  constructor(entries: Iterable<Entry>) {
    for (const entry of entries) this.byKey.set(keyOf(entry[0]), entry);
  }

  get size(): number {
    return this.byKey.size;
  }

  get entries(): Entry[] {
    spend(this.size);
    return [...this.byKey.values()];
  }

  find(key: Item): Item | undefined {
    return this.byKey.get(keyOf(key))?.[1];
  }
}

export const isArray = (item: Item | undefined): item is readonly Item[] => Array.isArray(item);

export const isNumeric = (item: Item): item is bigint | number =>
  typeof item === 'bigint' || typeof item === 'number';

/** Undefined for values that are not iterable, including strings and dicts. */
export const itemsOf = (item: Item): readonly Item[] | undefined =>
  isArray(item) ? item : item instanceof Iteration ? item.items : undefined;

export function typeNameOf(item: Item): string {
  if (item === null) return 'null';
  if (typeof item === 'object')
    return item instanceof Opaque ? item.typeName : isArray(item) ? 'list' : 'dict';
  return typeof item === 'bigint' ? 'integer' : typeof item === 'number' ? 'float' : typeof item;
}

/** An iterator is true even when it is empty. */
export function truth(item: Item): boolean {
  if (item instanceof Dict) return item.size > 0;
  if (item instanceof ItemSet || item instanceof View) return item.items.length > 0;
  return isArray(item) ? item.length > 0 : Boolean(item);
}

/** Equal values have equal keys: 1, 1.0 and true are equal. */
export function keyOf(item: Item): string {
  spend(1);
  if (typeof item === 'boolean') return item ? '1' : '0';
  if (typeof item === 'number' && Number.isInteger(item)) return String(BigInt(item));
  if (item === null || isNumeric(item)) return String(item);
  let key: string;
  if (typeof item === 'string') key = `${item.length}"${item}`;
  else if (item instanceof Dict) key = `{${item.entries.map(keyOf).sort()}}`;
  else if (item instanceof ItemSet) key = `<${item.items.map(keyOf).sort()}>`;
  else key = `[${(itemsOf(item) ?? refuse(item, 'compared')).map(keyOf)}]`;
  spendCharacters(key.length);
  return key;
}

export const areEqual = (one: Item, other: Item): boolean =>
  one === null || other === null ? one === other : keyOf(one) === keyOf(other);

export function distinct(items: readonly Item[], by = (item: Item) => item): Item[] {
  const seen = new Set<string>();
  return items.filter((item) => seen.size < seen.add(keyOf(by(item))).size);
}

/** Null is less than everything else. */
export function compare(one: Item, other: Item): number {
  spend(1);
  if (one === null || other === null) return Number(one !== null) - Number(other !== null);
  if (isNumeric(one) && isNumeric(other)) return one < other ? -1 : one > other ? 1 : 0;
  if (typeof one !== 'string' || typeof other !== 'string')
    throw problem(`Values of type ${typeNameOf(one)} and ${typeNameOf(other)} cannot be compared`);
  spendCharacters(Math.min(one.length, other.length));
  return compareUtf8(one, other);
}

export const stringOf = (item: Item): string =>
  item === null || typeof item === 'boolean' ? String(item) : pythonStringOf(item);

export const pythonStringOf = (item: Item): string =>
  typeof item === 'string' ? item : representationOf(item);

function representationOf(item: Item): string {
  const text = represented(item);
  spend(1 + text.length / 8);
  return text;
}

function represented(item: Item): string {
  if (item === null) return 'None';
  if (typeof item === 'boolean') return item ? 'True' : 'False';
  if (typeof item === 'bigint') return String(item);
  if (typeof item === 'number') {
    const isPlain = item === 0 || (Math.abs(item) >= 1e-4 && Math.abs(item) < 1e16);
    return isPlain ? String(floatOf(item)) : item.toExponential().replace(/e([-+])(\d)$/, 'e$10$2');
  }
  if (typeof item === 'string') {
    const escaped = JSON.stringify(item).slice(1, -1).replaceAll('\\"', '"');
    const isDouble = item.includes("'") && !item.includes('"');
    return isDouble ? `"${escaped}"` : `'${escaped.replaceAll("'", "\\'")}'`;
  }
  if (item instanceof Dict)
    return `{${item.entries.map((entry) => entry.map(representationOf).join(': ')).join(', ')}}`;
  if (!isArray(item)) return refuse(item, 'written as a string');
  return `(${item.map(representationOf).join(', ')}${item.length === 1 ? ',' : ''})`;
}

function refuse(item: Item, what: string): never {
  throw problem(`A value of type ${typeNameOf(item)} cannot be ${what}`);
}

export function fromValue(value: Value): Item {
  if (value instanceof Numeral) return value.isFloat ? Number(value) : BigInt(value.text);
  if (isList(value)) return value.map(fromValue);
  if (isMap(value))
    return new Dict(Object.entries(value).map(([key, one]) => [key, fromValue(one)]));
  return typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value;
}

/** Keys become strings, as they do in JSON. */
export function toValue(item: Item): Value {
  spend(typeof item === 'string' ? 1 + item.length / 8 : 1);
  if (typeof item === 'bigint') return integerOf(item);
  if (typeof item === 'number')
    return Number.isFinite(item) ? floatOf(item) : refuse(item, 'infinite');
  if (item === null || typeof item !== 'object') return item;
  if (item instanceof Dict)
    return Object.fromEntries(item.entries.map(([key, one]) => [stringOf(key), toValue(one)]));
  return (itemsOf(item) ?? refuse(item, 'the result')).map(toValue);
}
