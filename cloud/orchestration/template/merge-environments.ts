/** Merges a request's environment files in order, following `parameter_merge_strategies`. */

import { type Environment, entriesOf, mergeEnvironments } from './environment.ts';
import { partsOf } from './functions/text.ts';
import { parseJson } from './json.ts';
import { spend, spendOn } from './meter.ts';
import type { ParameterType } from './parameters.ts';
import { problem } from './problem.ts';
import { at, isList, isMap, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';

export interface EnvironmentFile {
  readonly name: string;
  readonly environment: Environment;
  /** Parameter name, or `default` → `overwrite`, `merge` or `deep_merge`. */
  readonly strategies: ValueMap;
}

type TypeOf = (parameter: string) => ParameterType | undefined;

export function mergeFiles(files: readonly EnvironmentFile[], typeOf: TypeOf): Environment {
  // A file may be listed many times, so the whole cost is charged before merging starts.
  for (const { environment } of new Set(files)) {
    const times = files.filter((one) => one.environment === environment).length;
    const { parameters, parameter_defaults: defaults } = environment;
    spend(4 * times * (Object.keys(parameters).length + Object.keys(defaults).length));
  }
  const chosen = new Map<string, string>();
  const sections = {
    parameters: new Map<string, Value>(),
    parameter_defaults: new Map<string, Value>(),
  };
  for (const file of files)
    for (const name of ['parameters', 'parameter_defaults'] as const)
      for (const [key, value] of Object.entries(file.environment[name])) {
        if (value === null) continue;
        const strategy = strategyFor(key, file, chosen);
        const former = sections[name].get(key);
        const type = former === undefined || strategy === 'overwrite' ? undefined : typeOf(key);
        const result =
          former === undefined || type === undefined
            ? value
            : merged(type, former, spendOn(value), strategy === 'deep_merge');
        if (result === undefined)
          throw problem(
            `Invalid merge strategy '${strategy}' for parameter '${key}' in file '${file.name}': its values cannot be merged as ${type}.`,
            undefined,
            [],
          );
        sections[name].set(key, result);
      }
  const others = files.map(({ environment }) => ({
    ...environment,
    parameters: {},
    parameter_defaults: {},
    resource_registry: withoutNulls(environment.resource_registry),
  }));
  return {
    ...mergeEnvironments(...others),
    parameters: Object.fromEntries(sections.parameters),
    parameter_defaults: Object.fromEntries(sections.parameter_defaults),
  };
}

/** An empty value in a later file does not erase an earlier one. */
const withoutNulls = (map: ValueMap): ValueMap =>
  Object.fromEntries(entriesOf(map).filter(([, value]) => value !== null));

/** The first file that sets a parameter chooses its strategy. */
function strategyFor(key: string, file: EnvironmentFile, chosen: Map<string, string>): string {
  const { strategies, name } = file;
  const former = chosen.get(key);
  const strategy = textOf(
    at(strategies, key) ?? former ?? at(strategies, 'default') ?? 'overwrite',
  );
  if (former !== undefined && former !== strategy)
    throw problem(
      `Conflicting merge strategy '${strategy}' for parameter '${key}' in file '${name}'. An earlier file set it with '${former}'.`,
      undefined,
      [],
    );
  chosen.set(key, strategy);
  return strategy;
}

/** Undefined for values that cannot be merged: numbers, booleans and mixed types. */
function merged(type: ParameterType, one: Value, other: Value, isDeep: boolean): Value | undefined {
  if (type === 'json') {
    const [left, right] = [jsonIn(one), jsonIn(other)];
    if (isMap(left) && isMap(right)) return mergedMaps(left, right, isDeep);
    return isList(left) && isList(right) ? both(left, right) : undefined;
  }
  if (isMap(one) || isMap(other)) return undefined;
  if (type === 'comma_delimited_list') return both(itemsOf(one), itemsOf(other));
  const areStrings = typeof one === 'string' && typeof other === 'string';
  return type === 'string' && areStrings ? one + other : undefined;
}

function both(one: readonly Value[], other: readonly Value[]): Value[] {
  spend((one.length + other.length) / 4);
  return [...one, ...other];
}

const itemsOf = (value: Value): readonly Value[] =>
  isList(value) ? value : value === '' ? [] : partsOf(textOf(value), ',');

function jsonIn(value: Value): Value {
  if (typeof value !== 'string') return value;
  try {
    return value === '' ? {} : spendOn(parseJson(value));
  } catch (error) {
    if (error instanceof SyntaxError) return value;
    throw error;
  }
}

/** A deep merge joins maps, and concatenates lists and strings, as Heat's does. */
function mergedMaps(one: ValueMap, other: ValueMap, isDeep: boolean): ValueMap {
  const entries = Object.entries(withoutNulls(other)).map(([key, value]) => {
    const own = isDeep ? at(one, key) : undefined;
    if (isMap(own) && isMap(value)) return [key, mergedMaps(own, value, true)];
    if (isList(own) && isList(value)) return [key, both(own, value)];
    return [key, typeof own === 'string' && typeof value === 'string' ? own + value : value];
  });
  return Object.fromEntries([...entriesOf(one), ...entries]);
}
