/** The intrinsic function `yaql`. Its work is bounded, and unsupported features are refused. */
import type { TemplateFunction } from '../language.ts';
import { problem } from '../problem.ts';
import { at, isMap } from '../value.ts';
import { evaluateEdition1 } from './edition-1/evaluate.ts';
import { evaluateYaql } from './evaluate.ts';
import { parseYaql } from './parse.ts';

export const yaql: TemplateFunction = ({ name, given, resolve, scope }) => {
  if (
    !isMap(given) ||
    at(given, 'expression') === undefined ||
    Object.keys(given).some((key) => key !== 'expression' && key !== 'data')
  )
    throw problem(`"${name}" syntax should be a map with "expression" and "data"`);
  const expression = resolve(given.expression ?? null, 'expression');
  if (typeof expression !== 'string')
    throw problem(`The "expression" argument to ${name} must contain a string.`);
  const parsed = parseYaql(expression, scope.edition);
  const data = at(given, 'data');
  return scope.edition === 1
    ? evaluateEdition1(parsed, resolve(data ?? {}, 'data'))
    : evaluateYaql(parsed, resolve(data === undefined ? {} : data, 'data'));
};
