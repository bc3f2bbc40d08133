/** Merges a request's environment files in their order, as `parameter_merge_strategies` says. */
import { type Environment, mergeEnvironments, noEnvironment } from './environment.ts';
import { parseJson } from './json.ts';
import type { ParameterType } from './parameters.ts';
import { problem } from './problem.ts';
import { at, isList, isMap, textOf, type Value, type ValueMap } from './value.ts';

export interface EnvironmentFile {
  readonly name: string;
  readonly environment: Environment;
  /** Parameter name, or `default` → `overwrite`, `merge` or `deep_merge`. */
  readonly strategies: ValueMap;
}

/** The declared type of a parameter, in the template or a nested one. */
type TypeOf = (parameter: string) => ParameterType | undefined;

export function mergeFiles(files: readonly EnvironmentFile[], typeOf: TypeOf): Environment {
  const chosen = new Map<string, string>();
  let all = noEnvironment;
  for (const file of files) {
    const section = (name: 'parameters' | 'parameter_defaults'): ValueMap => {
      const entries = Object.entries(withoutNulls(file.environment[name])).map(([key, value]) => {
        const strategy = strategyFor(key, file, chosen);
        const former = at(all[name], key);
        const type = former === undefined || strategy === 'overwrite' ? undefined : typeOf(key);
        if (former === undefined || type === undefined) return [key, value];
        const found = merged(type, former, value, strategy === 'deep_merge');
        if (found !== undefined) return [key, found];
        throw problem(
          `Invalid merge strategy '${strategy}' for parameter '${key}' in file '${file.name}': its values cannot be merged as ${type}.`,
          undefined,
          [],
        );
      });
      return Object.fromEntries(entries);
    };
    all = mergeEnvironments(all, {
      ...file.environment,
      parameters: section('parameters'),
      parameter_defaults: section('parameter_defaults'),
      resource_registry: withoutNulls(file.environment.resource_registry),
    });
  }
  return all;
}

/** An empty value in a later file does not erase an earlier one. */
const withoutNulls = (map: ValueMap): ValueMap =>
  Object.fromEntries(Object.entries(map).filter(([, value]) => value !== null));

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

/** Undefined where there is no way to merge: for numbers, booleans, and values of different kinds. */
function merged(type: ParameterType, one: Value, other: Value, isDeep: boolean): Value | undefined {
  if (type === 'json') {
    const [left, right] = [jsonIn(one), jsonIn(other)];
    if (isMap(left) && isMap(right)) return mergedMaps(left, right, isDeep);
    return isList(left) && isList(right) ? [...left, ...right] : undefined;
  }
  if (isMap(one) || isMap(other)) return undefined;
  if (type === 'comma_delimited_list') return [...itemsOf(one), ...itemsOf(other)];
  const areStrings = typeof one === 'string' && typeof other === 'string';
  return type === 'string' && areStrings ? one + other : undefined;
}

const itemsOf = (value: Value): readonly Value[] =>
  isList(value) ? value : value === '' ? [] : textOf(value).split(',');

function jsonIn(value: Value): Value {
  if (typeof value !== 'string') return value;
  try {
    return value === '' ? {} : parseJson(value);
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
    if (isList(own) && isList(value)) return [key, [...own, ...value]];
    return [key, typeof own === 'string' && typeof value === 'string' ? own + value : value];
  });
  return { ...one, ...Object.fromEntries(entries) };
}
