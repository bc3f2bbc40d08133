/** YAQL gives the results of yaql 2.0.0 (`golden/yaql.json`), and its work is bounded. */
// @slow

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isFailure } from '#common';
import { withCode } from '#common/testing/failures';
import { parseJson } from '../json.ts';
import type { Value } from '../value-types.ts';
import { evaluateEdition1 } from './edition-1/evaluate.ts';
import { evaluateYaql } from './evaluate.ts';
import { parseYaql } from './parse.ts';

interface Golden {
  readonly data: Value;
  readonly cases: readonly { readonly expression: string; readonly result?: Value }[];
}

const { data, cases } = parseJson<Golden>(
  fs.readFileSync(join(import.meta.dirname, '../golden/yaql.json'), 'utf8'),
);
const run = (expression: string) => evaluateYaql(parseYaql(expression), data);

test.each(cases)('$expression evaluates as in yaql 2.0.0', ({ expression, result }) => {
  if (result !== undefined) expect(run(expression)).toStrictEqual(result);
  else expect(() => run(expression)).toThrow(expect.toSatisfy((one) => isFailure(one, 'invalid')));
});

test.each([
  ['"a".split("=", limit => 1)', 'there is no parameter "limit". It takes split(string: string, ['],
  ['1.str()', 'Unknown method "str": write it as str(value)'],
  ['true or now()', 'Unknown function "now"'],
  ['"a" =~ "(?=a)"', 'lookaround and backreferences are not supported'],
  ['"{0.real}".format(1)', '"format" does not support "{0.real}"'],
])('%s is refused with a specific message', (expression, message) => {
  expect(() => run(expression)).toThrow(withCode('stack-validation', message));
});

test.each([
  'range(1000000000000)',
  '"a" * 1000000000000',
  'range(99).aggregate($1 + $1, "a")',
  'range(99).aggregate([$1, $1], 1)',
  'range(99).aggregate($1 * $1, 3)',
  'range(30000).aggregate([$1], 1)',
  'pow(10, 1000000000)',
  '("a" * 100000).replace("a", "b" * 100000)',
  '("a" * 100000).split(regex("a*b|a"))',
  'generate(0, true, $)',
  'def(f, f($)) -> f(1)',
])('%s is stopped by a limit', (expression) => {
  expect(() => run(expression)).toThrow(
    withCode(
      ['request-limit', 'stack-validation'],
      /too many steps|nested too deeply|more than 1024 bits/,
    ),
  );
});

test('a pattern that would hang a backtracking engine completes', () => {
  expect(run('("a" * 5000 + "!") =~ "^(a+)+$"')).toBe(false);
});

test('edition 1 keeps the results that stored stacks were built from', () => {
  const expression = '["a=b=c".split("=", 1), round(2.567, 2), $.data.list[$ > 1], 1.str(), "\\d"]';
  expect(evaluateEdition1(parseYaql(expression, 1), data)).toEqual([
    ['a', 'b', 'c'],
    3,
    [3, 2],
    '1',
    'd',
  ]);
});
