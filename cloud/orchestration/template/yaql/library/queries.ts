/** Functions that filter, order, group and fold collections. */
import { problem } from '../../problem.ts';
import { spend } from '../budget.ts';
import { operate } from '../operators.ts';
import {
  any,
  collection,
  count,
  extension,
  flag,
  func,
  int,
  keywords,
  type Lambda,
  lambda,
  method,
  type Overload,
  optional,
  query,
  rest,
  typed,
  whole,
} from '../signature.ts';
import {
  areEqual,
  compare,
  distinct,
  type Item,
  Iteration,
  itemsOf,
  keyOf,
  truth,
} from '../values.ts';

type Items = readonly Item[];

const predicate = lambda;
const selector = lambda;
const holds = (test: Lambda) => (item: Item) => truth(test(item));

type Key = readonly [selector: Lambda, sign: 1 | -1];

/** Stores its sort keys, so that `thenBy` can add one. */
class Ordered extends Iteration {
  override readonly typeName = 'ordered collection';
  readonly keys: readonly Key[];

  constructor(items: Items, keys: readonly Key[]) {
    const rows = items.map((item) => ({ item, values: keys.map(([of]) => of(item)) }));
    rows.sort((one, other) =>
      keys.reduce(
        (order, [, sign], at) =>
          order || sign * compare(one.values[at] ?? null, other.values[at] ?? null),
        0,
      ),
    );
    super(rows.map(({ item }) => item));
    this.keys = keys;
  }
}

const ordered = typed('result of orderBy', (item) => (item instanceof Ordered ? item : undefined));

function present(item: Item | undefined, name: string): Item {
  if (item !== undefined) return item;
  throw problem(`"${name}" of an empty collection needs a default or initial value`);
}

function folded(items: Items, step: Lambda, seed: Item | undefined): Item[] {
  const all = seed === undefined ? [...items] : [seed, ...items];
  for (let at = 1; at < all.length; at++) all[at] = step(all[at - 1] ?? null, all[at] ?? null);
  return all;
}

const folds: Readonly<Record<string, (one: Item, other: Item) => Item>> = {
  sum: (one, other) => operate('+', one, other),
  max: (one, other) => (compare(other, one) > 0 ? other : one),
  min: (one, other) => (compare(other, one) > 0 ? one : other),
};

function range(start: bigint, stop: bigint, step: bigint): Iteration {
  if (step === 0n) throw problem('The step of "range" must not be zero');
  const length = Math.max(0, Math.ceil(Number(stop - start) / Number(step)));
  spend(length);
  return new Iteration(Array.from({ length }, (_, at) => start + BigInt(at) * step));
}

function zipped(all: readonly Items[], length: number, filler: Item): Items {
  spend(length * all.length);
  return Array.from({ length }, (_, at) =>
    all.map((one) => (at < one.length ? (one[at] ?? null) : filler)),
  );
}

function firstFailing(items: Items, test: Lambda): number {
  const at = items.findIndex((item) => !truth(test(item)));
  return at < 0 ? items.length : at;
}

const cut = (items: Items, positions: readonly number[]): Items[] =>
  [0, ...positions].map((from, at) => items.slice(from, positions[at]));

const selecting: readonly Overload[] = [
  ...['where', 'filter'].map((name) =>
    query(name, { collection, predicate }, (a) => a.collection.filter(holds(a.predicate))),
  ),
  ...['select', 'map'].map((name) =>
    query(name, { collection, selector }, (a) => a.collection.map((item) => a.selector(item))),
  ),
  ...['limit', 'take'].map((name) =>
    query(name, { collection, count }, (a) => a.collection.slice(0, a.count)),
  ),
  query('skip', { collection, count }, (a) => a.collection.slice(a.count)),
  query('takeWhile', { collection, predicate }, (a) =>
    a.collection.slice(0, firstFailing(a.collection, a.predicate)),
  ),
  query('skipWhile', { collection, predicate }, (a) =>
    a.collection.slice(firstFailing(a.collection, a.predicate)),
  ),
  query('selectMany', { collection, selector }, (a) =>
    a.collection.flatMap((item) => {
      const selected = a.selector(item);
      const items = itemsOf(selected) ?? [selected];
      spend(items.length);
      return items;
    }),
  ),
  extension(
    'distinct',
    { collection, keySelector: optional(lambda) },
    (a) => new Iteration(distinct(a.collection, a.keySelector)),
  ),
  ...(['first', 'last'] as const).map((name) =>
    method(name, { collection, default: optional(any) }, (a) =>
      present(
        a.collection.length === 0 ? a.default : a.collection.at(name === 'first' ? 0 : -1),
        name,
      ),
    ),
  ),
  method('single', { collection }, ({ collection: items }) => {
    if (items.length === 1) return items[0] ?? null;
    throw problem(`"single" needs exactly one item, but the collection has ${items.length}`);
  }),
  method('defaultIfEmpty', { collection, default: collection }, (a) =>
    a.collection.length === 0 ? a.default : a.collection,
  ),
  method('memorize', { collection }, (a) => a.collection),
];

const searching: readonly Overload[] = [
  extension('len', { collection }, (a) => BigInt(a.collection.length)),
  method('count', { collection }, (a) => BigInt(a.collection.length)),
  extension('any', { collection, predicate: optional(lambda) }, (a) =>
    a.collection.some(holds(a.predicate ?? (() => true))),
  ),
  extension('all', { collection, predicate: optional(lambda) }, (a) =>
    a.collection.every(a.predicate ? holds(a.predicate) : truth),
  ),
  method('indexOf', { collection, item: any }, (a) =>
    BigInt(a.collection.findIndex((one) => areEqual(one, a.item))),
  ),
  method('lastIndexOf', { collection, item: any }, (a) =>
    BigInt(a.collection.findLastIndex((one) => areEqual(one, a.item))),
  ),
  method('indexWhere', { collection, predicate }, (a) =>
    BigInt(a.collection.findIndex(holds(a.predicate))),
  ),
  method('lastIndexWhere', { collection, predicate }, (a) =>
    BigInt(a.collection.findLastIndex(holds(a.predicate))),
  ),
];

const folding: readonly Overload[] = [
  ...Object.entries(folds).map(([name, step]) =>
    method(name, { collection, initial: optional(any) }, (a) =>
      present(folded(a.collection, step, a.initial).at(-1), name),
    ),
  ),
  ...['aggregate', 'reduce'].map((name) =>
    method(name, { collection, selector, seed: optional(any) }, (a) =>
      present(folded(a.collection, a.selector, a.seed).at(-1), name),
    ),
  ),
  query('accumulate', { collection, selector, seed: optional(any) }, (a) => {
    const all = folded(a.collection, a.selector, a.seed);
    present(all[0], 'accumulate');
    return all;
  }),
  query(
    'groupBy',
    {
      collection,
      keySelector: lambda,
      valueSelector: optional(lambda),
      aggregator: optional(lambda),
    },
    (a) => {
      const rows = a.collection.map((item) => ({
        key: a.keySelector(item),
        value: a.valueSelector ? a.valueSelector(item) : item,
      }));
      return [...Map.groupBy(rows, ({ key }) => keyOf(key)).values()].map((group) => {
        const values = group.map(({ value }) => value);
        return [group[0]?.key ?? null, a.aggregator ? a.aggregator(values) : values];
      });
    },
  ),
];

const arranging: readonly Overload[] = [
  ...(
    [
      ['', 1],
      ['Descending', -1],
    ] as const
  ).flatMap(([suffix, sign]) => [
    method(
      `orderBy${suffix}`,
      { collection, selector },
      (a) => new Ordered(a.collection, [[a.selector, sign]]),
    ),
    method(
      `thenBy${suffix}`,
      { collection: ordered, selector },
      (a) => new Ordered(a.collection.items, [...a.collection.keys, [a.selector, sign]]),
    ),
  ]),
  query('reverse', { collection }, (a) => a.collection.toReversed()),
  method('splitAt', { collection, index: int }, (a) => cut(a.collection, [a.index])),
  query('slice', { collection, length: count }, ({ collection: items, length }) =>
    Array.from({ length: length && Math.ceil(items.length / length) }, (_, at) =>
      items.slice(at * length, (at + 1) * length),
    ),
  ),
  query('splitWhere', { collection, predicate }, (a) => {
    const after = a.collection.flatMap((item, at) => (holds(a.predicate)(item) ? [at + 1] : []));
    const parts = cut(a.collection, after);
    return [
      ...parts.slice(0, -1).map((part) => part.slice(0, -1)),
      ...parts.slice(-1).filter(truth),
    ];
  }),
  query('sliceWhere', { collection, predicate }, (a) => {
    const keys = a.collection.map((item) => keyOf(a.predicate(item)));
    const changes = keys.flatMap((key, at) => (at > 0 && key !== keys[at - 1] ? [at] : []));
    return cut(a.collection, changes).filter(truth);
  }),
];

const combining: readonly Overload[] = [
  extension(
    'append',
    { collection, args: rest(any) },
    (a) => new Iteration([...a.collection, ...a.args]),
  ),
  extension(
    'concat',
    { collections: rest(collection) },
    (a) => new Iteration(a.collections.flat(1)),
  ),
  extension(
    'enumerate',
    { collection, start: optional(whole, 0n) },
    (a) => new Iteration(a.collection.map((item, at) => [a.start + BigInt(at), item])),
  ),
  query('zip', { collections: rest(collection) }, ({ collections: all }) =>
    zipped(all, Math.min(...all.map((one) => one.length)), null),
  ),
  query(
    'zipLongest',
    { collections: rest(collection), keywords },
    ({ collections: all, keywords: named }) => {
      const odd = named.keys().find((name) => name !== 'default');
      if (odd !== undefined) throw problem(`"zipLongest" has no parameter "${odd}"`);
      return zipped(all, Math.max(...all.map((one) => one.length)), named.get('default') ?? null);
    },
  ),
  query('join', { collection1: collection, collection2: collection, predicate, selector }, (a) =>
    a.collection1.flatMap((one) =>
      a.collection2
        .filter((other) => truth(a.predicate(one, other)))
        .map((other) => a.selector(one, other)),
    ),
  ),
];

const generating: readonly Overload[] = [
  func('range', { stop: whole }, (a) => range(0n, a.stop, 1n)),
  func('range', { start: whole, stop: whole, step: optional(whole, 1n) }, (a) =>
    range(a.start, a.stop, a.step),
  ),
  query('repeat', { value: any, times: count }, (a) => {
    spend(a.times);
    return Array<Item>(a.times).fill(a.value);
  }),
  func(
    'generate',
    {
      initial: any,
      predicate,
      producer: lambda,
      selector: optional(lambda),
      decycle: optional(flag, false),
    },
    (a) => {
      const [items, seen] = [[] as Item[], new Set<string>()];
      for (let item = a.initial; truth(a.predicate(item)); item = a.producer(item)) {
        if (a.decycle && seen.size === seen.add(keyOf(item)).size) break;
        items.push(a.selector ? a.selector(item) : item);
      }
      return new Iteration(items);
    },
  ),
];

export const queries = [selecting, searching, folding, arranging, combining, generating].flat();
