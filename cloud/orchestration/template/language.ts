/** Evaluates intrinsic function calls. `versions.ts` lists the functions of each version. */

import type { Edition } from './edition.ts';
import { spend, spendOn } from './meter.ts';
import { type Path, problem, withErrorPath } from './problem.ts';
import { isList, isMap } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';

/** What functions can read from their stack. A value not known yet throws `UnknownValue`. */
export interface Scope {
  readonly edition: Edition;
  parameter(name: string): Value;
  reference(resource: string): Value;
  /** `path` is an attribute and the selectors within it. An empty path returns all attributes. */
  attribute(resource: string, path: readonly Value[]): Value;
  file(name: string): string;
  condition(name: string): boolean;
  facade(what: string): Value;
}

export class UnknownValue extends Error {
  constructor(what: string) {
    super(`${what} is not known yet`);
    this.name = 'Unknown';
  }
}

export interface Call {
  readonly name: string;
  readonly given: Value;
  readonly scope: Scope;
  readonly language: Language;
  readonly path: Path;
  resolve(value: Value, ...within: Path): Value;
}

export type TemplateFunction = (call: Call) => Value | typeof absent;

export interface Language {
  readonly functions: ReadonlyMap<string, TemplateFunction>;
  readonly conditions: ReadonlyMap<string, TemplateFunction>;
}

/** The result of an `if` without an else branch. The enclosing item is omitted. */
export const absent = Symbol('absent');

const depthMax = 64;

const callValues = 8;

export function evaluate(value: Value, scope: Scope, language: Language, path: Path): Value {
  const result = walk(value, scope, language, path, 0);
  return result === absent ? null : result;
}

function walk(
  value: Value,
  scope: Scope,
  language: Language,
  path: Path,
  depth: number,
): Value | typeof absent {
  if (depth > depthMax)
    throw withErrorPath(problem('The value is nested too deeply. Flatten it'), path);
  if (!isList(value) && !isMap(value)) return spendOn(value);
  spend(2);
  const inner = (one: Value, ...within: Path) =>
    walk(one, scope, language, [...path, ...within], depth + 1);
  if (isList(value))
    return value.map((item, index) => inner(item, index)).filter((item) => item !== absent);
  const call = functionIn(value, language);
  if (call === undefined)
    return Object.fromEntries(
      Object.entries(value)
        .map(([name, item]) => [spendOn(name), inner(item, name)] as const)
        .filter((entry): entry is readonly [string, Value] => entry[1] !== absent),
    );
  const resolve = (one: Value, ...within: Path): Value => {
    const result = inner(one, call.name, ...within);
    return result === absent ? null : result;
  };
  try {
    spend(callValues);
    const result = call.run({ ...call, scope, language, path: [...path, call.name], resolve });
    // Invariant: results are charged here, so functions charge only for extra work.
    return result === absent || call.name === 'if' ? result : spendOn(result);
  } catch (error) {
    throw withErrorPath(error, [...path, call.name]);
  }
}

/** A call is a map whose only key is a function's name. */
export function functionIn(
  value: ValueMap,
  language: Language,
): { readonly name: string; readonly given: Value; readonly run: TemplateFunction } | undefined {
  const names = Object.keys(value);
  const name = names.length === 1 ? names[0] : undefined;
  const run = name === undefined ? undefined : language.functions.get(name);
  return name === undefined || run === undefined
    ? undefined
    : { name, given: value[name] ?? null, run };
}

export function evaluateCondition(
  value: Value,
  scope: Scope,
  language: Language,
  path: Path,
): boolean {
  const within: Language = { functions: language.conditions, conditions: language.conditions };
  const result = evaluate(value, scope, within, path);
  if (typeof result === 'boolean') return result;
  if (typeof result === 'string') return scope.condition(result);
  throw withErrorPath(problem(`Invalid condition "${JSON.stringify(result)}"`), path);
}
