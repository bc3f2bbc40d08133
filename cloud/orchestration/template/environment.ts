/** Environments: parameters, parameter defaults and the resource registry. */

import { suggest, withLineFeeds } from '#common';
import { type Edition, newestEdition } from './edition.ts';
import { fitsGlob } from './glob.ts';
import { spend, spendOn } from './meter.ts';
import { problem, withTypingHint } from './problem.ts';
import { at, isEqual, isList, isMap, jsonOf, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';
import { parseYaml } from './yaml.ts';

export interface Environment {
  readonly parameters: ValueMap;
  readonly parameter_defaults: ValueMap;
  readonly resource_registry: ValueMap;
  readonly encrypted_param_names: readonly Value[];
  readonly event_sinks: readonly Value[];
  /** Not a section. It is here because nested stacks, rollbacks and snapshots copy this object. */
  readonly edition?: Edition;
}

const maps = [
  'parameters',
  'parameter_defaults',
  'resource_registry',
  'parameter_merge_strategies',
];
const lists = ['encrypted_param_names', 'event_sinks'];

export const noEnvironment: Environment = {
  parameters: {},
  parameter_defaults: {},
  resource_registry: {},
  encrypted_param_names: [],
  event_sinks: [],
};

const strategyNames = ['overwrite', 'merge', 'deep_merge'];

export const readEnvironment = (source: Value | undefined): Environment =>
  readEnvironmentFile(source, newestEdition).environment;

export function readEnvironmentFile(
  source: Value | undefined,
  edition: Edition,
): { readonly environment: Environment; readonly strategies: ValueMap } {
  const what = 'environment';
  const parsed =
    typeof source === 'string' ? parseYaml(withLineFeeds(source), { what, edition }) : undefined;
  try {
    parsed?.check(1);
    return sectionsOf((parsed === undefined ? spendOn(source ?? null) : parsed.value) ?? {});
  } catch (error) {
    throw withTypingHint(error, source);
  }
}

function sectionsOf(value: Value): ReturnType<typeof readEnvironmentFile> {
  const wrong = (why: string) => problem(why, 'template-format', []);
  if (!isMap(value)) throw wrong('The environment is not a valid YAML mapping data type.');
  const known = [...maps, ...lists];
  const odd = Object.keys(value).find((key) => !known.includes(key));
  if (odd !== undefined)
    throw wrong(`environment has wrong section "${odd}"${suggest(odd, known)}`);
  const map = (name: string): ValueMap => {
    const section = at(value, name) ?? {};
    if (isMap(section)) return section;
    throw wrong(`The section "${name}" of the environment must be a map`);
  };
  const list = (name: string): readonly Value[] => {
    const section = at(value, name) ?? [];
    if (isList(section)) return section;
    if (isEqual(section, {})) return [];
    throw wrong(`The section "${name}" of the environment must be a list`);
  };
  const strategies = map('parameter_merge_strategies');
  for (const [name, strategy] of Object.entries(strategies))
    if (!strategyNames.includes(textOf(strategy)))
      throw wrong(
        `Invalid merge strategy '${textOf(strategy)}' for parameter '${name}'. It must be one of: ${strategyNames.join(', ')}`,
      );
  const environment = {
    parameters: map('parameters'),
    parameter_defaults: map('parameter_defaults'),
    resource_registry: map('resource_registry'),
    encrypted_param_names: list('encrypted_param_names'),
    event_sinks: list('event_sinks'),
  };
  return { environment, strategies };
}

/** Later environments override earlier ones by name. Registries are merged recursively. */
export function mergeEnvironments(...all: readonly Environment[]): Environment {
  const section = (name: 'parameters' | 'parameter_defaults') =>
    Object.fromEntries(all.flatMap((one) => entriesOf(one[name])));
  return {
    parameters: section('parameters'),
    parameter_defaults: section('parameter_defaults'),
    resource_registry: joined(all.map((one) => one.resource_registry)),
    encrypted_param_names: union(all.flatMap((one) => spendOn(one.encrypted_param_names))),
    event_sinks: union(all.flatMap((one) => spendOn(one.event_sinks))),
  };
}

/** Charged as a copy of the map, which costs more per item than a list. */
export function entriesOf(map: ValueMap): [string, Value][] {
  const names = Object.keys(map);
  spend(4 * names.length);
  return names.map((name) => [name, map[name] ?? null]);
}

const union = (items: readonly Value[]): Value[] => [
  ...new Map(items.map((item) => [jsonOf(item), item])).values(),
];

/** Merges maps of the same name. Any other value replaces the earlier one. */
function joined(maps: readonly ValueMap[]): ValueMap {
  const runs = new Map<string, Value[]>();
  for (const [name, value] of maps.flatMap(entriesOf)) {
    const run = runs.get(name);
    if (run !== undefined && isMap(run[0]) && isMap(value)) run.push(value);
    else runs.set(name, [value]);
  }
  return Object.fromEntries(
    [...runs].map(([name, run]) => [name, run.length > 1 ? joined(run.filter(isMap)) : run[0]]),
  ) as ValueMap;
}

/** The older names in Heat's default environment. A stack's own environment overrides them. */
const defaultRegistry: ValueMap = {
  'OS::Quantum*': 'OS::Neutron*',
  'OS::Ceilometer::Gnocchi*': 'OS::Aodh::Gnocchi*',
};

/** Maps a type to another type or a template file. The longest `*` match wins. */
export function typeFor(
  registry: ValueMap,
  type: string,
  resource: string,
  edition: Edition = newestEdition,
): string {
  // The resource's own name precedes patterns. Edition 1 uses only the first matching entry.
  const entries = entriesFor(registry, resource, edition);
  const own = entries.filter(([name]) => name === resource);
  const special = edition === 1 ? entries.slice(0, 1) : [...own, ...entries];
  let resolved = type;
  // Mappings can be chained, up to a limit.
  for (let step = 0; step < 8; step++) {
    const next = [...special.map(([, entry]) => entry), registry, defaultRegistry]
      .map((one) => mapped(one, resolved))
      .find((one) => one !== undefined);
    if (next === undefined || next === resolved) return resolved;
    resolved = next;
  }
  throw problem(
    `The resource_registry maps the type ${type} to itself. Remove the circular mapping`,
  );
}

function entriesFor(
  registry: ValueMap,
  resource: string,
  edition: Edition = newestEdition,
): (readonly [name: string, entry: ValueMap])[] {
  const own = at(registry, 'resources');
  if (!isMap(own)) return [];
  const { places, patterns } = indexOf(own);
  const fitting = patterns.filter(
    (name) => name !== resource && (edition > 1 || !/[?[]/.test(name)) && fitsGlob(name, resource),
  );
  return [...fitting, ...(places.has(resource) ? [resource] : [])]
    .sort((one, other) => (places.get(one) ?? 0) - (places.get(other) ?? 0))
    .flatMap((name) => {
      const entry = at(own, name);
      return isMap(entry) ? [[name, entry] as const] : [];
    });
}

interface Index {
  readonly places: ReadonlyMap<string, number>;
  readonly patterns: readonly string[];
  /** Names that end with `*`, the longest first. */
  readonly prefixes: readonly string[];
}

const indexes = new WeakMap<ValueMap, Index>();

/** A registry is consulted for every resource, and most of its names are not patterns. */
function indexOf(map: ValueMap): Index {
  const known = indexes.get(map);
  if (known !== undefined) return known;
  const names = entriesOf(map).map(([name]) => name);
  const patterns = names.filter((name) => /[*?[]/.test(name));
  const index = {
    places: new Map(names.map((name, position) => [name, position])),
    patterns,
    prefixes: patterns
      .filter((name) => name.endsWith('*'))
      .sort((one, other) => other.length - one.length),
  };
  indexes.set(map, index);
  return index;
}

function mapped(registry: ValueMap, type: string): string | undefined {
  const exact = at(registry, type);
  if (typeof exact === 'string' && type !== 'resources') return exact;
  const { prefixes } = indexOf(registry);
  spend(1 + prefixes.length / 4);
  const prefix = prefixes.find((name) => type.startsWith(name.slice(0, -1)));
  const to = prefix === undefined ? undefined : at(registry, prefix);
  if (prefix === undefined || typeof to !== 'string') return undefined;
  return to.endsWith('*') ? to.slice(0, -1) + type.slice(prefix.length - 1) : to;
}

export const hookNames: readonly string[] = ['create', 'update', 'delete'].flatMap((action) => [
  ...[`pre-${action}`, `post-${action}`],
]);

/** The registry for a nested stack: its `resources` are the entries below the resource's name. */
export function nestedRegistry(
  registry: ValueMap,
  resource: string,
  edition: Edition = newestEdition,
): ValueMap {
  const own = at(registry, 'resources');
  if (!isMap(own)) return registry;
  const entries = entriesFor(registry, resource, edition).map(([, entry]) => entry);
  const resources =
    edition === 1 ? Object.fromEntries(entries.flatMap(entriesOf)) : joined(entries);
  // Returning the same object keeps its cached index.
  if (indexOf(own).places.size === 0) return registry;
  return Object.fromEntries([...entriesOf(registry), ['resources', resources]]);
}

/** Collects a resource's `restricted_actions` or `hooks` from every matching entry. */
export function registryOptionsFor(
  registry: ValueMap,
  resource: string,
  what: 'restricted_actions' | 'hooks',
): string[] {
  const options = entriesFor(registry, resource).flatMap(([, entry]) => at(entry, what) ?? []);
  return [...new Set(options.map(textOf))];
}
