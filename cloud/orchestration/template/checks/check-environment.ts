/** Refuses environment entries that would have no effect. Stored ones are not checked again. */
import { suggest } from '#common';
import { type Environment, hookNames } from '../environment.ts';
import { type Path, problem, withErrorPath } from '../problem.ts';
import { isList, isMap, textOf } from '../value.ts';
import type { Value, ValueMap } from '../value-types.ts';

const lists: ReadonlyMap<string, { readonly what: string; readonly words: readonly string[] }> =
  new Map([
    ['hooks', { what: 'hook', words: hookNames }],
    ['restricted_actions', { what: 'restricted_action', words: ['update', 'replace'] }],
  ]);

export function checkEnvironment({ event_sinks, resource_registry }: Environment): void {
  if (event_sinks.length > 0)
    throw withErrorPath(
      problem(
        'Event sinks are not supported: remove the section, and poll the events of the stack',
      ),
      ['event_sinks'],
    );
  for (const [name, value] of Object.entries(resource_registry)) {
    const path = ['resource_registry', name];
    if (name === 'resources' && isMap(value)) checkResources(value, path);
    else if (name === 'resources' && value !== null)
      throw withErrorPath(problem('"resources" must be a map of resource names'), path);
    else if (lists.has(name) || isMap(value)) throw misplaced(path);
    else checkMapping(name, value, path);
  }
}

const misplaced = (path: Path): unknown =>
  withErrorPath(
    problem('Settings of a resource belong under resource_registry.resources.NAME'),
    path,
  );

function checkResources(resources: ValueMap, path: Path): void {
  for (const [name, entry] of Object.entries(resources)) {
    if (isMap(entry)) checkEntry(entry, [...path, name]);
    else if (entry !== null) throw misplaced([...path, name]);
  }
}

/** A map within an entry is for a resource of the nested stack. */
function checkEntry(entry: ValueMap, path: Path): void {
  for (const [name, value] of Object.entries(entry)) {
    const list = lists.get(name);
    if (value === null) continue;
    if (list !== undefined) {
      const odd = (isList(value) ? value : [value])
        .map(textOf)
        .find((one) => !list.words.includes(one));
      if (odd === undefined) continue;
      const { what, words } = list;
      const subject = name === 'hooks' ? 'resource breakpoint' : 'resource';
      throw withErrorPath(
        problem(
          `Invalid ${what} type "${odd}" for ${subject}, acceptable ${what} types are: ${words.join(', ')}`,
        ),
        [...path, name],
      );
    }
    if (isMap(value)) checkEntry(value, [...path, name]);
    else checkMapping(name, value, [...path, name]);
  }
}

/** A misspelled `restricted_actions` would otherwise map a type, and protect nothing. */
function checkMapping(name: string, value: Value, path: Path): void {
  const isKeyword = lists.values().some(({ words }) => words.includes(textOf(value)));
  if (value === null || (typeof value === 'string' && !isKeyword)) return;
  throw withErrorPath(
    problem(
      `"${name}" must map to a resource type or a template file${suggest(name, [...lists.keys()])}`,
    ),
    path,
  );
}
