/** Refuses surplus arguments of intrinsic functions. Values are checked during evaluation. */

import { suggest } from '#common';
import { functionIn } from '../language.ts';
import { spend } from '../meter.ts';
import { type Path, problem, withErrorPath } from '../problem.ts';
import { at, isList, isMap } from '../value.ts';
import type { Value } from '../value-types.ts';
import type { LanguageVersion } from '../versions.ts';
import { parseYaql } from '../yaql/parse.ts';
import { misspelling } from './misspelling.ts';

const depthMax = 64;

export function checkCalls(value: Value, version: LanguageVersion, path: Path): void {
  walk(value, path, (name, args, where) => {
    if (!version.functions.has(name)) return;
    checkArguments(name, args, version);
    if (name === 'if' && isList(args)) checkCondition(args[0] ?? null, version, [...where, 0]);
  });
}

/** In a condition, any other function would be compared as a plain map instead of being called. */
export function checkCondition(value: Value, version: LanguageVersion, path: Path): void {
  walk(value, path, (name, args) => {
    if (version.conditions.has(name)) checkArguments(name, args, version);
    else if (version.functions.has(name))
      throw problem(`The function "${name}" is invalid in this context`);
  });
}

/** Visits every map with a single key, which is a call if the key names a function. */
function walk(
  value: Value,
  path: Path,
  visit: (name: string, args: Value, path: Path) => void,
): void {
  if (!isList(value) && !isMap(value)) return;
  if (path.length > 2 * depthMax)
    throw withErrorPath(problem('The value is nested too deeply. Flatten it'), path.slice(0, 4));
  const entries: [string, Value][] = Object.entries(value);
  spend(isList(value) ? entries.length : 3 * entries.length);
  for (const [key, item] of entries) {
    if (entries.length > 1 && !isList(item) && !isMap(item)) continue;
    const where = [...path, key];
    try {
      if (entries.length === 1 && isMap(value)) visit(key, item, where);
    } catch (error) {
      throw withErrorPath(error, where);
    }
    walk(item, where, visit);
  }
}

function checkArguments(name: string, args: Value, version: LanguageVersion): void {
  if (name.startsWith('str_replace')) checkKeys(name, args, ['template', 'params']);
  if (name === 'repeat') {
    const since = '2017-09-01';
    checkKeys(name, args, ['template', 'for_each', 'permutations']);
    if (version.date < since && isMap(args) && (at(args, 'permutations') ?? true) !== true)
      throw problem(`"permutations" needs heat_template_version ${since} or later`);
  }
  if (name === 'str_split' && isList(args) && args.length > 3)
    throw problem(
      `"${name}" takes a delimiter, a string and an index, not ${args.length} arguments`,
    );
  if (name === 'if' && (!isList(args) || args.length < 2 || args.length > 3))
    throw problem(
      `Arguments to "${name}" must be of the form: [condition_name, value_if_true, value_if_false]`,
    );
  if (name === 'yaql' && isMap(args) && functionIn(args, version) === undefined) {
    checkKeys(name, args, ['expression', 'data']);
    const expression = at(args, 'expression');
    if (typeof expression === 'string') parseYaql(expression);
  }
}

/** As in Heat, an extra key is allowed, unless it is misspelled or a misindented placeholder. */
function checkKeys(name: string, args: Value, known: readonly string[]): void {
  const extra = Object.keys(isMap(args) ? args : {}).filter((key) => !known.includes(key));
  if (!isMap(args) || extra.length === 0) return;
  const template = at(args, 'template');
  const text = typeof template === 'string' ? template : undefined;
  spend(extra.length * (8 + (text?.length ?? 0) / 64));
  const odd = extra.find((key) => (text?.includes(key) ?? true) || misspelling(key, known) !== '');
  if (odd !== undefined)
    throw problem(
      `Invalid arguments to "${name}": ${odd}${suggest(odd, known)}; it takes ${known.join(', ')}`,
    );
}
