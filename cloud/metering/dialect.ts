/** Error bodies in Gnocchi's format. */

import type { Facts } from '#common';
import { type Dialect, pointerParts } from '#core/api';
import { type Explanation, inputProblem, meteringFailures } from './failures.ts';

export const meteringDialect: Dialect = {
  failures: meteringFailures,
  body: ({ status, title, message, code, facts }) => ({
    code: status,
    title,
    description: code === 'schema-invalid' ? bodyProblem(facts) : descriptionOf(facts, message),
  }),
};

function descriptionOf({ cause, reason, detail }: Facts, message: string): unknown {
  if (cause === undefined) return message;
  const explanation = { cause, detail: JSON.parse(String(detail)) as unknown };
  return reason === undefined ? explanation : { ...explanation, reason };
}

const typeNames: Readonly<Record<string, string>> = {
  array: 'a list',
  object: 'a dictionary',
  string: 'str',
  boolean: 'bool',
  integer: 'int',
  number: 'Real',
};

function bodyProblem({ detail, at = '', keyword, wanted }: Facts): Explanation {
  const messages: Readonly<Record<string, string>> = {
    required: 'required key not provided',
    additionalProperties: 'extra keys not allowed',
    type: `expected ${typeNames[String(wanted)] ?? wanted}`,
    minItems: `length of value must be at least ${wanted}`,
    minLength: `length of value must be at least ${wanted}`,
    maxItems: `length of value must be at most ${wanted}`,
    maxLength: `length of value must be at most ${wanted}`,
    minimum: `value must be at least ${wanted}`,
    maximum: `value must be at most ${wanted}`,
    enum: 'not a valid value',
  };
  const known = Object.hasOwn(messages, String(keyword)) ? messages[String(keyword)] : undefined;
  return inputProblem(known ?? String(detail), pointerParts(String(at)));
}
