/** How functions within templates are called; `versions.ts` says which there are. */

import type { Edition } from './edition.ts';
import { spend, spendOn } from './meter.ts';
import { type Path, placed, problem } from './problem.ts';
import { isList, isMap, type Value, type ValueMap } from './value.ts';

/** What functions ask of the stack around them. A thing that is not known yet is refused with `Unknown`. */
export interface Scope {
  readonly edition: Edition;
  parameter(name: string): Value;
  /** What `get_resource` stands for. */
  reference(resource: string): Value;
  /** An attribute, then what to select within it; without any, all of them. */
  attribute(resource: string, path: readonly Value[]): Value;
  file(name: string): string;
  condition(name: string): boolean;
  /** Of the resource whose template this is. */
  facade(what: string): Value;
}

export class Unknown extends Error {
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
  /** Everything within, functions too. */
  resolve(value: Value, ...within: Path): Value;
}

export type TemplateFunction = (call: Call) => Value | typeof absent;

export interface Language {
  readonly functions: ReadonlyMap<string, TemplateFunction>;
  /** What conditions may use. */
  readonly conditions: ReadonlyMap<string, TemplateFunction>;
}

/** The answer of an `if` without an else: as if the template did not mention it. */
export const absent = Symbol('absent');

const depthMax = 64;

/** What a call costs beside its arguments and result. */
const callValues = 8;

export function evaluate(value: Value, scope: Scope, language: Language, path: Path): Value {
  const found = walk(value, scope, language, path, 0);
  return found === absent ? null : found;
}

function walk(
  value: Value,
  scope: Scope,
  language: Language,
  path: Path,
  depth: number,
): Value | typeof absent {
  if (depth > depthMax) throw placed(problem('The value is nested too deeply. Flatten it'), path);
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
    const found = inner(one, call.name, ...within);
    return found === absent ? null : found;
  };
  try {
    spend(callValues);
    const found = call.run({ ...call, scope, language, path: [...path, call.name], resolve });
    // Invariant: a result is paid for in full, so a function pays itself only for work beyond the size of its arguments.
    return found === absent || call.name === 'if' ? found : spendOn(found);
  } catch (error) {
    throw placed(error, [...path, call.name]);
  }
}

/** A map of one key that is a function's name calls it. */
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

/** A condition: a name, a boolean, or a function of those that conditions may use. */
export function holds(value: Value, scope: Scope, language: Language, path: Path): boolean {
  const within: Language = { functions: language.conditions, conditions: language.conditions };
  const found = evaluate(value, scope, within, path);
  if (typeof found === 'boolean') return found;
  if (typeof found === 'string') return scope.condition(found);
  throw placed(problem(`Invalid condition "${JSON.stringify(found)}"`), path);
}
