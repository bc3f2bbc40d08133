/** The arguments of intrinsic functions as they are written: none may be left over. Their values are checked when they are evaluated. */

import { suggest } from '#common';
import { functionIn } from '../language.ts';
import { spend } from '../meter.ts';
import { type Path, placed, problem } from '../problem.ts';
import { at, isList, isMap, type Value } from '../value.ts';
import type { LanguageVersion } from '../versions.ts';
import { parseYaql } from '../yaql/parse.ts';
import { misspelling } from './misspelling.ts';

const depthMax = 64;

export function checkCalls(value: Value, version: LanguageVersion, path: Path): void {
  walk(value, path, (name, given, where) => {
    if (!version.functions.has(name)) return;
    checkArguments(name, given, version);
    if (name === 'if' && isList(given)) checkCondition(given[0] ?? null, version, [...where, 0]);
  });
}

/** In a condition another function would be compared as the map that it is written as. */
export function checkCondition(value: Value, version: LanguageVersion, path: Path): void {
  walk(value, path, (name, given) => {
    if (version.conditions.has(name)) checkArguments(name, given, version);
    else if (version.functions.has(name))
      throw problem(`The function "${name}" is invalid in this context`);
  });
}

/** Visits every map of one key: a call, if that is the name of a function. */
function walk(
  value: Value,
  path: Path,
  visit: (name: string, given: Value, path: Path) => void,
): void {
  if (!isList(value) && !isMap(value)) return;
  if (path.length > 2 * depthMax)
    throw placed(problem('The value is nested too deeply. Flatten it'), path.slice(0, 4));
  const entries: [string, Value][] = Object.entries(value);
  spend(isList(value) ? entries.length : 3 * entries.length);
  for (const [key, item] of entries) {
    if (entries.length > 1 && !isList(item) && !isMap(item)) continue;
    const where = [...path, key];
    try {
      if (entries.length === 1 && isMap(value)) visit(key, item, where);
    } catch (error) {
      throw placed(error, where);
    }
    walk(item, where, visit);
  }
}

function checkArguments(name: string, given: Value, version: LanguageVersion): void {
  if (name.startsWith('str_replace')) checkKeys(name, given, ['template', 'params']);
  if (name === 'repeat') {
    const since = '2017-09-01';
    checkKeys(name, given, ['template', 'for_each', 'permutations']);
    if (version.date < since && isMap(given) && (at(given, 'permutations') ?? true) !== true)
      throw problem(`"permutations" needs heat_template_version ${since} or later`);
  }
  if (name === 'str_split' && isList(given) && given.length > 3)
    throw problem(
      `"${name}" takes a delimiter, a string and an index, not ${given.length} arguments`,
    );
  if (name === 'if' && (!isList(given) || given.length < 2 || given.length > 3))
    throw problem(
      `Arguments to "${name}" must be of the form: [condition_name, value_if_true, value_if_false]`,
    );
  if (name === 'yaql' && isMap(given) && functionIn(given, version) === undefined) {
    checkKeys(name, given, ['expression', 'data']);
    const expression = at(given, 'expression');
    if (typeof expression === 'string') parseYaql(expression);
  }
}

/** An extra key is harmless, as in Heat, unless it is misspelt or is a placeholder of the template with the wrong indentation. */
function checkKeys(name: string, given: Value, known: readonly string[]): void {
  const extra = Object.keys(isMap(given) ? given : {}).filter((key) => !known.includes(key));
  if (!isMap(given) || extra.length === 0) return;
  const template = at(given, 'template');
  const text = typeof template === 'string' ? template : undefined;
  spend(extra.length * (8 + (text?.length ?? 0) / 64));
  const odd = extra.find((key) => (text?.includes(key) ?? true) || misspelling(key, known) !== '');
  if (odd !== undefined)
    throw problem(
      `Invalid arguments to "${name}": ${odd}${suggest(odd, known)}; it takes ${known.join(', ')}`,
    );
}
