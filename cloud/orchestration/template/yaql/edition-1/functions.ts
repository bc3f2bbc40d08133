/** The YAQL functions of edition 1. In a per-item argument, `$` is the current item. */
import { includes, partsOf, spendOnSearch } from '../../functions/text.ts';
import { spend, spendOn } from '../../meter.ts';
import { problem } from '../../problem.ts';
import { at, isEqual, isList, isMap, jsonOf, textOf } from '../../value.ts';
import type { Value, ValueMap } from '../../value-types.ts';

export interface YaqlCall {
  readonly name: string;
  readonly count: number;
  value(index: number): Value;
  /** Evaluates an argument with `$` bound to `item`. */
  about(index: number, item: Value): Value;
}

type YaqlFunction = (call: YaqlCall) => Value;

export const listOf = (value: Value, name: string): readonly Value[] => {
  if (isList(value)) return value;
  if (isMap(value)) return Object.keys(value);
  throw problem(`No function "${name}" matches supplied arguments`);
};

const mapOf = (value: Value, name: string): ValueMap => {
  if (isMap(value)) return value;
  throw problem(`No function "${name}" matches supplied arguments`);
};

export const truth = (value: Value): boolean =>
  isList(value) ? value.length > 0 : isMap(value) ? Object.keys(value).length > 0 : Boolean(value);

export function order(one: Value, other: Value): number {
  if (typeof one === 'number' && typeof other === 'number') return one - other;
  if (typeof one === 'string' && typeof other === 'string')
    return one < other ? -1 : one > other ? 1 : 0;
  throw problem(`${jsonOf(one)} and ${jsonOf(other)} cannot be compared`);
}

const list = (call: YaqlCall) => listOf(call.value(0), call.name);
const text = (call: YaqlCall, index = 0): string => {
  const value = call.value(index);
  if (typeof value === 'string') return value;
  throw problem(`No function "${call.name}" matches supplied arguments`);
};

const unique = (items: readonly Value[], keyOf: (item: Value) => Value): Value[] => {
  const seen = new Set<string>();
  return items.filter((item) => {
    const key = jsonOf(keyOf(item));
    return !seen.has(key) && seen.add(key);
  });
};

const flat = (items: readonly Value[]): Value[] =>
  items.flatMap((item) => (isList(item) ? flat(item) : [item]));

function whole(value: Value): Value {
  const number = typeof value === 'string' ? Number(value.trim() || Number.NaN) : Number(value);
  if (Number.isNaN(number) || typeof value === 'object')
    throw problem(`${textOf(value)} must be a number`);
  return Math.trunc(number);
}

function entry(call: YaqlCall, index: number): Value {
  const element = list(call).at(index);
  if (element !== undefined) return element;
  if (call.count > 1) return call.value(1);
  throw problem(`"${call.name}" of an empty list needs a default value`);
}

const merged = (one: ValueMap, other: ValueMap): ValueMap => {
  const both: Record<string, Value> = { ...one };
  for (const [key, value] of Object.entries(other)) {
    const own = at(one, key);
    if (isMap(own) && isMap(value)) both[key] = merged(own, value);
    else if (isList(own) && isList(value)) both[key] = unique([...own, ...value], (item) => item);
    else both[key] = value;
  }
  return both;
};

const ordered = (call: YaqlCall, sign: 1 | -1): Value =>
  [...list(call)].sort((one, other) => sign * order(call.about(1, one), call.about(1, other)));

const extreme = (call: YaqlCall, sign: 1 | -1): Value => {
  const items =
    call.count > 1 && !isList(call.value(0)) ? [call.value(0), call.value(1)] : list(call);
  const best = [...items].sort((one, other) => sign * order(one, other))[0];
  if (best !== undefined) return best;
  throw problem(`"${call.name}" of an empty list needs a default value`);
};

export const yaqlFunctions: Readonly<Record<string, YaqlFunction>> = {
  len: (call) => (typeof call.value(0) === 'string' ? text(call).length : list(call).length),
  count: (call) => list(call).length,
  sum: (call) =>
    list(call).reduce<number>(
      (total, item) => total + Number(whole(item) === item ? item : Number(item)),
      call.count > 1 ? Number(call.value(1)) : 0,
    ),
  min: (call) => extreme(call, 1),
  max: (call) => extreme(call, -1),
  select: (call) => list(call).map((item) => call.about(1, item)),
  selectMany: (call) =>
    list(call).flatMap((item) => {
      const many = spendOn(call.about(1, item));
      return isList(many) ? many : [many];
    }),
  where: (call) => list(call).filter((item) => truth(call.about(1, item))),
  filter: (call) => list(call).filter((item) => truth(call.about(1, item))),
  any: (call) => list(call).some((item) => call.count < 2 || truth(call.about(1, item))),
  all: (call) => list(call).every((item) => truth(call.count < 2 ? item : call.about(1, item))),
  first: (call) => entry(call, 0),
  last: (call) => entry(call, -1),
  skip: (call) => list(call).slice(Number(call.value(1))),
  take: (call) => list(call).slice(0, Number(call.value(1))),
  limit: (call) => list(call).slice(0, Number(call.value(1))),
  reverse: (call) => [...list(call)].reverse(),
  orderBy: (call) => ordered(call, 1),
  orderByDescending: (call) => ordered(call, -1),
  distinct: (call) => unique(list(call), (item) => (call.count > 1 ? call.about(1, item) : item)),
  flatten: (call) => flat(list(call)),
  toList: (call) => list(call),
  list: (call) => Array.from({ length: call.count }, (_, index) => call.value(index)),
  concat: (call) => {
    const all = Array.from({ length: call.count }, (_, index) => call.value(index));
    return spendOn(all).every((one) => typeof one === 'string')
      ? all.join('')
      : all.flatMap((one) => listOf(one, call.name));
  },
  contains: (call) => {
    const within = call.value(0);
    return typeof within === 'string'
      ? includes(within, text(call, 1))
      : listOf(within, call.name).some((item) => isEqual(item, call.value(1)));
  },
  indexOf: (call) => list(call).findIndex((item) => isEqual(item, call.value(1))),
  enumerate: (call) => list(call).map((item, index) => [index, item]),
  zip: (call) => {
    const lists = Array.from({ length: call.count }, (_, index) =>
      listOf(call.value(index), call.name),
    );
    const shortest = Math.min(...lists.map((one) => one.length));
    spend(shortest * lists.length);
    return Array.from({ length: shortest }, (_, index) => lists.map((one) => one[index] ?? null));
  },
  range: (call) => {
    const [from, to] =
      call.count > 1 ? [Number(call.value(0)), Number(call.value(1))] : [0, Number(call.value(0))];
    if (!(to - from <= 10_000)) throw problem('"range" is too long. Use a smaller range');
    return Array.from({ length: Math.max(0, to - from) }, (_, index) => from + index);
  },
  groupBy: (call) => {
    const groups = new Map<string, [Value, Value[]]>();
    for (const item of list(call)) {
      const key = call.about(1, item);
      const group = groups.get(jsonOf(key)) ?? [key, []];
      group[1].push(call.count > 2 ? call.about(2, item) : item);
      groups.set(jsonOf(key), group);
    }
    return [...groups.values()];
  },
  keys: (call) => Object.keys(mapOf(call.value(0), call.name)),
  values: (call) => Object.values(mapOf(call.value(0), call.name)),
  items: (call) => Object.entries(mapOf(call.value(0), call.name)),
  get: (call) =>
    at(mapOf(call.value(0), call.name), textOf(call.value(1))) ??
    (call.count > 2 ? call.value(2) : null),
  set: (call) => ({ ...mapOf(call.value(0), call.name), [textOf(call.value(1))]: call.value(2) }),
  delete: (call) => {
    const removed = new Set(
      Array.from({ length: call.count - 1 }, (_, index) => textOf(call.value(index + 1))),
    );
    return Object.fromEntries(
      Object.entries(mapOf(call.value(0), call.name)).filter(([key]) => !removed.has(key)),
    );
  },
  containsKey: (call) => Object.hasOwn(mapOf(call.value(0), call.name), textOf(call.value(1))),
  mergeWith: (call) => merged(mapOf(call.value(0), call.name), mapOf(call.value(1), call.name)),
  toDict: (call) =>
    Object.fromEntries(
      list(call).map((item) => [
        textOf(call.about(1, item)),
        call.count > 2 ? call.about(2, item) : item,
      ]),
    ),
  dict: (call) =>
    call.count === 0
      ? {}
      : Object.fromEntries(
          list(call).map((pair) => {
            const [key = null, value = null] = listOf(pair, call.name);
            return [textOf(key), value];
          }),
        ),
  join: (call) => {
    const [items, between] = typeof call.value(0) === 'string' ? [1, 0] : [0, 1];
    const parts = listOf(call.value(items), call.name).map(textOf);
    return parts.join(spendOn(text(call, between), parts.length));
  },
  split: (call) =>
    call.count > 1 ? partsOf(text(call), text(call, 1)) : text(call).trim().split(/\s+/),
  replace: (call) => {
    spendOnSearch(text(call), text(call, 1));
    return text(call).replaceAll(text(call, 1), () => spendOn(text(call, 2)));
  },
  trim: (call) => text(call).trim(),
  toUpper: (call) => text(call).toUpperCase(),
  toLower: (call) => text(call).toLowerCase(),
  startsWith: (call) => text(call).startsWith(text(call, 1)),
  endsWith: (call) => text(call).endsWith(text(call, 1)),
  substring: (call) => {
    const from = Number(call.value(1));
    return text(call).slice(from, call.count > 2 ? from + Number(call.value(2)) : undefined);
  },
  isEmpty: (call) => call.value(0) === null || !truth(call.value(0)),
  str: (call) => {
    const value = call.value(0);
    return value === null ? 'null' : typeof value === 'boolean' ? String(value) : textOf(value);
  },
  int: (call) => whole(call.value(0)),
  float: (call) => Number(call.value(0)),
  bool: (call) => truth(call.value(0)),
  abs: (call) => Math.abs(Number(call.value(0))),
  round: (call) => Math.round(Number(call.value(0))),
  coalesce: (call) => {
    for (let index = 0; index < call.count; index++) {
      const value = call.value(index);
      if (value !== null) return value;
    }
    return null;
  },
};
