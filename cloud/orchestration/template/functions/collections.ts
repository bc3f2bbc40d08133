/** Intrinsic functions for lists, maps and conditions. */

import { evaluateCondition, type TemplateFunction } from '../language.ts';
import { limitExceeded, spend, spendOn } from '../meter.ts';
import { problem } from '../problem.ts';
import { at, isEqual, isList, isMap, isScalar, jsonOf, textOf } from '../value.ts';
import { ValueSet } from '../value-set.ts';
import type { Value, ValueMap } from '../value-types.ts';
import { includes, replacedAll } from './text.ts';

const itemsMax = 10_000;

/** `maps`: a map counts as the list of its keys. `pairs`: `permutations: false` zips the lists. */
export const repeat =
  ({ maps, pairs }: { readonly maps: boolean; readonly pairs: boolean }): TemplateFunction =>
  ({ name, given, resolve }) => {
    if (!isMap(given) || at(given, 'for_each') === undefined || at(given, 'template') === undefined)
      throw problem(`"${name}" syntax should be a map with "template" and "for_each"`);
    const each = resolve(given.for_each ?? null, 'for_each');
    if (!isMap(each)) throw problem(`The "for_each" argument to "${name}" must contain a map`);
    const nested = pairs ? (at(given, 'permutations') ?? true) : true;
    if (typeof nested !== 'boolean')
      throw problem(`"permutations" should be boolean type for ${name} function.`);
    const keys = Object.keys(each);
    const lists = keys.map((key) => {
      const list = each[key] ?? null;
      if (list === null) return [];
      if (isList(list)) return list;
      if (maps && nested && isMap(list)) return Object.keys(list);
      throw problem(`The values of the "for_each" argument to "${name}" must be lists`);
    });
    const template = resolve(given.template ?? null, 'template');
    const rows = nested ? product(lists) : sideBySide(lists, name);
    spendOn(template, rows.length);
    return rows.map((row) => filled(template, keys, row));
  };

function product(lists: readonly (readonly Value[])[]): Value[][] {
  const count = lists.reduce((total, list) => total * list.length, 1);
  if (lists.some((list) => list.length === 0)) return [];
  if (count > itemsMax)
    throw limitExceeded(
      `"repeat" would produce ${count} items; the limit is ${itemsMax}. Shorten the lists`,
    );
  spend(count * lists.length);
  // The last list changes fastest.
  return Array.from({ length: count }, (_, index) => {
    let period = count;
    return lists.map((list) => {
      period /= list.length;
      return list[Math.floor(index / period) % list.length] ?? null;
    });
  });
}

function sideBySide(lists: readonly (readonly Value[])[], name: string): Value[][] {
  const [first] = lists;
  if (first === undefined || lists.some((list) => list.length !== first.length))
    throw problem(`For ${name}, the length of for_each values should be equal if no nested loop.`);
  return first.map((_, index) => lists.map((list) => list[index] ?? null));
}

function filled(template: Value, keys: readonly string[], values: readonly Value[]): Value {
  if (typeof template === 'string') {
    // A string that is only a placeholder may take a list or a map, which Heat refuses.
    spend(keys.length);
    const whole = keys.indexOf(template);
    const value = values[whole];
    if (value !== undefined && !isScalar(value)) return value;
    return keys.reduce(
      (text, key, index) =>
        key === '' ? text : replacedAll(text, key, () => textOf(values[index] ?? null)),
      template,
    );
  }
  if (isList(template)) return template.map((item) => filled(item, keys, values));
  if (!isMap(template)) return template;
  return Object.fromEntries(
    Object.entries(template).map(([name, item]) => [
      textOf(spendOn(filled(name, keys, values))),
      filled(item, keys, values),
    ]),
  );
}

const mapOrEmpty = (value: Value | undefined, name: string): ValueMap => {
  if (value === null || value === undefined) return {};
  if (isMap(value)) return value;
  throw problem(`Incorrect arguments to "${name}": items must be maps, not ${textOf(value)}`);
};

export const mapMerge: TemplateFunction = ({ name, given, resolve }) => {
  const maps = resolve(given);
  if (!isList(maps)) throw problem(`Incorrect arguments to "${name}" should be a list of maps`);
  const merged = {};
  for (const map of maps) Object.assign(merged, mapOrEmpty(map, name));
  return merged;
};

export const mapReplace: TemplateFunction = ({ name, given, resolve, scope }) => {
  const args = resolve(given);
  if (!isList(args) || args.length !== 2)
    throw problem(`Incorrect arguments to "${name}" should be: [map, {keys: map, values: map}]`);
  const [from, by] = args.map((one) => mapOrEmpty(one, name));
  if (
    from === undefined ||
    by === undefined ||
    Object.keys(by).some((key) => key !== 'keys' && key !== 'values')
  )
    throw problem(`Incorrect arguments to "${name}" should be: [map, {keys: map, values: map}]`);
  const keys = mapOrEmpty(by.keys, name);
  const values = mapOrEmpty(by.values, name);
  const result: Record<string, Value> = {};
  for (const [key, value] of Object.entries(from)) {
    const other = textOf(at(keys, key) ?? key);
    if (other !== key && Object.hasOwn(from, other))
      throw problem(`key replacement ${other} collides with a key in the input map`);
    if (Object.hasOwn(result, other))
      throw problem(`key replacement ${other} collides with a key in the output map`);
    const replaced = isScalar(value) ? at(values, textOf(value)) : undefined;
    const isUnchanged = replaced === undefined || (replaced === null && scope.edition === 1);
    result[other] = isUnchanged ? value : replaced;
  }
  return result;
};

export const filter: TemplateFunction = ({ name, given, resolve }) => {
  if (!isList(given) || given.length !== 2)
    throw problem(`"${name}" expected 2 arguments of the form [values, sequence]`);
  const [values, list] = given.map((one, index) => resolve(one, index));
  if (list === null || list === undefined) return null;
  if (!isList(list)) throw problem(`"${name}" only works with lists`);
  if (values === null || values === undefined) return list;
  if (!isList(values)) throw problem(`"${name}" filters a list of values`);
  const unwanted = new ValueSet(values);
  return list.filter((item) => !unwanted.has(item));
};

export const concat =
  (unique: boolean): TemplateFunction =>
  ({ name, given, resolve }) => {
    const lists = resolve(given);
    if (!isList(lists)) throw problem(`Incorrect arguments to "${name}" should be a list of lists`);
    const all = lists.flatMap((list) => {
      if (list === null) return [];
      if (isList(list)) return list;
      throw problem(`Incorrect arguments: Items to concat must be lists, not ${jsonOf(list)}`);
    });
    if (!unique) return all;
    const seen = new ValueSet();
    return all.filter((item) => seen.add(item));
  };

export const contains: TemplateFunction = ({ name, given, resolve }) => {
  if (!isList(given) || given.length !== 2)
    throw problem(`Arguments to "${name}" must be of the form: [value1, [value1, value2]]`);
  const [value = null, within = null] = given.map((one, index) => resolve(one, index));
  if (typeof within === 'string' && typeof value === 'string') return includes(within, value);
  if (isList(within)) return within.some((item) => isEqual(item, value));
  throw problem(`Second argument to "${name}" should be a sequence.`);
};

export const equals: TemplateFunction = ({ name, given, resolve }) => {
  if (!isList(given) || given.length !== 2)
    throw problem(`Arguments to "${name}" must be of the form: [value_1, value_2]`);
  const [one = null, other = null] = given.map((value, index) => resolve(value, index));
  return isEqual(one, other);
};

export const not: TemplateFunction = ({ name, given, scope, language, path }) => {
  if (given === null) throw problem(`Argument to "${name}" must be a condition`);
  return !evaluateCondition(given, scope, language, path);
};

export const booleanOperator =
  (how: 'every' | 'some'): TemplateFunction =>
  ({ name, given, scope, language, path }) => {
    if (!isList(given)) throw problem(`Arguments to "${name}" must be a list of conditions`);
    if (given.length < 2)
      throw problem(`The minimum number of condition arguments to "${name}" is 2.`);
    const test = (one: Value, index: number) =>
      evaluateCondition(one, scope, language, [...path, index]);
    return how === 'every' ? given.every(test) : given.some(test);
  };
