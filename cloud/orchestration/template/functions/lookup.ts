/** Intrinsic functions that read parameters, resources, attributes and files. */
import { absent, type Call, evaluateCondition, type TemplateFunction } from '../language.ts';
import { problem } from '../problem.ts';
import { at, isList, isMap } from '../value.ts';
import type { Value } from '../value-types.ts';

const nameAndPath = ({ given, resolve, name }: Call): readonly [string, readonly Value[]] => {
  const args = resolve(given);
  const [first, ...path] = isList(args) ? args : [args];
  if (typeof first !== 'string' || first === '')
    throw problem(`Argument to "${name}" must be a name, or a list that begins with one`);
  return [first, path];
};

/** Follows a path within a value. Returns `fallback` if the path does not exist. */
export function select(value: Value, path: readonly Value[], fallback: Value): Value {
  let selected: Value = value;
  for (const step of path) {
    let next: Value | undefined;
    if (isList(selected))
      next = /^-?\d+$/.test(String(step)) ? selected.at(Number(step)) : undefined;
    else if (isMap(selected)) next = at(selected, String(step));
    if (next === undefined) return fallback;
    selected = next;
  }
  return selected;
}

export const getParam: TemplateFunction = (call) => {
  const [name, path] = nameAndPath(call);
  return select(call.scope.parameter(name), path, '');
};

export const getResource: TemplateFunction = (call) => {
  const name = call.resolve(call.given);
  if (typeof name !== 'string') throw problem(`Argument to "${call.name}" must be a string`);
  return call.scope.reference(name);
};

/** `all`: whether a resource name alone returns all attributes. */
export const getAttr =
  (all: boolean): TemplateFunction =>
  (call) => {
    const args = call.resolve(call.given);
    if (!isList(args)) throw problem(`Argument to "${call.name}" must be a list`);
    const [resource, ...path] = args;
    if (typeof resource !== 'string' || (path.length === 0 && !all))
      throw problem(
        `Arguments to "${call.name}" must be of the form [resource_name, attribute, (path), ...]`,
      );
    return call.scope.attribute(resource, path);
  };

export const getFile: TemplateFunction = (call) => {
  const name = call.resolve(call.given);
  if (typeof name !== 'string') throw problem(`Argument to "${call.name}" must be a string`);
  return call.scope.file(name);
};

export const resourceFacade: TemplateFunction = (call) => {
  const what = call.resolve(call.given);
  if (what !== 'metadata' && what !== 'deletion_policy' && what !== 'update_policy')
    throw problem(
      `Incorrect arguments to "${call.name}" should be one of: metadata, deletion_policy, update_policy`,
    );
  return call.scope.facade(what);
};

/** `mayEnd`: whether the value for a false condition may be missing. */
export const conditional =
  (mayEnd: boolean): TemplateFunction =>
  ({ name, given, scope, language, path, resolve }) => {
    if (!isList(given) || given.length > 3 || given.length < (mayEnd ? 2 : 3))
      throw problem(
        `Arguments to "${name}" must be of the form: [condition_name, value_if_true, value_if_false]`,
      );
    const [condition = null, yes = null, no] = given;
    if (evaluateCondition(condition, scope, language, [...path, 0])) return resolve(yes, 1);
    return no === undefined ? absent : resolve(no, 2);
  };

export const removed: TemplateFunction = ({ name }) => {
  throw problem(`The function "${name}" is not supported in this version.`);
};
