/** Functions that build and change lists, dicts and sets. */
import { problem } from '../../problem.ts';
import { spend } from '../budget.ts';
import { operate, without } from '../operators.ts';
import {
  type Argument,
  any,
  collection,
  dict,
  extension,
  func,
  int,
  type Lambda,
  lambda,
  method,
  type Overload,
  optional,
  pair,
  rest,
  typed,
} from '../signature.ts';
import {
  Dict,
  distinct,
  type Entry,
  type Item,
  ItemSet,
  Iteration,
  isArray,
  itemsOf,
  typeNameOf,
  View,
} from '../values.ts';

const set = typed('set', (item) => (item instanceof ItemSet ? item.items : undefined));
const sets = { left: set, right: set };
const one = optional(int, 1);

/** Recursively replaces each item for which `within` returns items by those items. */
const flattened = (items: readonly Item[], within: typeof itemsOf): Item[] =>
  items.flatMap((item) => {
    spend(1);
    const inner = within(item);
    return inner === undefined ? [item] : flattened(inner, within);
  });

const spread = (items: readonly Item[]): Item[] =>
  flattened(items, (item) => (typeNameOf(item) === 'iterator' ? itemsOf(item) : undefined));

const entriesOf = (pairs: readonly (readonly [Argument, Argument])[]): Entry[] =>
  pairs.map(([key, value]) => [key.value(), value.value()]);

function entryOf(item: Item): Entry {
  const [key, value, ...more] = itemsOf(item) ?? [];
  if (key !== undefined && value !== undefined && more.length === 0) return [key, value];
  throw problem('"dict" takes a collection of [key, value] pairs');
}

function withoutKeys(from: Dict, keys: readonly Item[]): Dict {
  const removed = new Dict(keys.map((key) => [key, true]));
  return new Dict(from.entries.filter(([key]) => removed.find(key) === undefined));
}

interface Span {
  readonly collection: readonly Item[];
  readonly position: number;
  /** Negative means all remaining items. */
  readonly count: number;
}

/** Inserts nothing if the span is empty. */
function spliced({ collection: items, position, count }: Span, by: readonly Item[]): Iteration {
  const from = Math.max(0, position);
  const to = Math.min(items.length, count < 0 ? items.length : position + count);
  return new Iteration(from < to ? [...items.slice(0, from), ...by, ...items.slice(to)] : items);
}

interface Merging {
  readonly listMerger: Lambda | undefined;
  readonly itemMerger: Lambda | undefined;
}

function merged(left: Dict, right: Dict, how: Merging, levels: number): Dict {
  const merge = (own: Item, other: Item): Item => {
    if (levels === 1 || !(other instanceof Dict || isArray(other)))
      return how.itemMerger === undefined ? other : how.itemMerger(own, other);
    if (own instanceof Dict && other instanceof Dict)
      return merged(own, other, how, Math.max(0, levels - 1));
    if (!isArray(own) || !isArray(other))
      throw problem(`Cannot merge ${typeNameOf(own)} with ${typeNameOf(other)}`);
    return how.listMerger === undefined ? distinct([...own, ...other]) : how.listMerger(own, other);
  };
  const changed = right.entries.map(([key, other]): Entry => {
    const own = left.find(key);
    return [key, own === undefined ? other : merge(own, other)];
  });
  return new Dict([...left.entries, ...changed]);
}

const lists: readonly Overload[] = [
  func('list', { args: rest(any) }, (a) => spread(a.args)),
  method('toList', { collection }, (a) => a.collection),
  method('flatten', { collection }, (a) => new Iteration(flattened(a.collection, itemsOf))),
  method('contains', { collection, value: any }, (a) => operate('in', a.value, a.collection)),
  method('delete', { collection, position: int, count: one }, (a) => spliced(a, [])),
  method('replace', { collection, position: int, value: any, count: one }, (a) =>
    spliced(a, [a.value]),
  ),
  method('replaceMany', { collection, position: int, values: collection, count: one }, (a) =>
    spliced(a, a.values),
  ),
  method('insert', { collection, position: int, value: any }, (a) =>
    a.collection.toSpliced(a.position, 0, a.value),
  ),
  method('insertMany', { collection, position: int, values: collection }, (a) => {
    const at = Math.max(0, a.position);
    return new Iteration([...a.collection.slice(0, at), ...a.values, ...a.collection.slice(at)]);
  }),
];

const dicts: readonly Overload[] = [
  func('dict', { args: rest(pair) }, (a) => new Dict(entriesOf(a.args))),
  func('dict', { items: collection }, (a) => new Dict(a.items.map(entryOf))),
  method(
    'toDict',
    { collection, keySelector: lambda, valueSelector: optional(lambda) },
    (a) =>
      new Dict(
        a.collection.map((item) => [
          a.keySelector(item),
          a.valueSelector ? a.valueSelector(item) : item,
        ]),
      ),
  ),
  extension('len', { dict }, (a) => BigInt(a.dict.size)),
  method('get', { dict, key: any, default: optional(any, null) }, (a) => {
    const value = a.dict.find(a.key);
    return value === undefined ? a.default : value;
  }),
  method(
    'set',
    { dict, args: rest(pair) },
    (a) => new Dict([...a.dict.entries, ...entriesOf(a.args)]),
  ),
  method(
    'set',
    { dict, key: any, value: any },
    (a) => new Dict([...a.dict.entries, [a.key, a.value]]),
  ),
  method('set', { dict, replacements: dict }, (a) => operate('+', a.dict, a.replacements)),
  method('keys', { dict }, (a) => new View(a.dict.entries.map(([key]) => key))),
  method('values', { dict }, (a) => new View(a.dict.entries.map(([, value]) => value))),
  method('items', { dict }, (a) => new View(a.dict.entries)),
  method('containsKey', { dict, key: any }, (a) => a.dict.find(a.key) !== undefined),
  method('containsValue', { dict, value: any }, (a) =>
    operate(
      'in',
      a.value,
      a.dict.entries.map(([, value]) => value),
    ),
  ),
  method('delete', { dict, keys: rest(any) }, (a) => withoutKeys(a.dict, a.keys)),
  method('deleteAll', { dict, keys: collection }, (a) => withoutKeys(a.dict, a.keys)),
  method(
    'mergeWith',
    {
      dict,
      another: dict,
      listMerger: optional(lambda),
      itemMerger: optional(lambda),
      maxLevels: optional(int, 0),
    },
    (a) => merged(a.dict, a.another, a, a.maxLevels),
  ),
];

const ofSets: readonly Overload[] = [
  func('set', { args: rest(any) }, (a) => new ItemSet(spread(a.args))),
  method('toSet', { collection }, (a) => new ItemSet(a.collection)),
  method('add', { set, values: rest(any) }, (a) => new ItemSet([...a.set, ...a.values])),
  method('remove', { set, values: rest(any) }, (a) => new ItemSet(without(a.set, a.values))),
  method('union', sets, (a) => new ItemSet([...a.left, ...a.right])),
  method('difference', sets, (a) => new ItemSet(without(a.left, a.right))),
  method('intersect', sets, (a) => new ItemSet(without(a.left, without(a.left, a.right)))),
  method(
    'symmetricDifference',
    sets,
    (a) => new ItemSet([...without(a.left, a.right), ...without(a.right, a.left)]),
  ),
];

export const collections = [...lists, ...dicts, ...ofSets];
