/** Compares every function of every template version with Heat 19 (`golden/functions.json`). */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isFailure } from '#common';
import { defineStack, evaluateIn, unknownResources } from './definition.ts';
import { noEnvironment } from './environment.ts';
import { readTemplate } from './template.ts';
import type { Value } from './value-types.ts';
import { versions } from './versions.ts';

interface Golden {
  readonly given: Value;
  /** The result from this version on; `refused` if the call fails. */
  readonly since: readonly {
    readonly version: string;
    readonly result?: Value;
    readonly refused?: true;
  }[];
}

const golden = JSON.parse(
  fs.readFileSync(join(import.meta.dirname, 'golden/functions.json'), 'utf8'),
) as Golden[];

const parameters = {
  text: { type: 'string', default: 'héllo' },
  port: { type: 'number', default: 8080 },
  list: { type: 'comma_delimited_list', default: 'a,b,c' },
  map: { type: 'json', default: { k: 'v', n: { x: [1, 2, 3] }, b: true } },
  yes: { type: 'boolean', default: true },
  empty: { type: 'string', default: '' },
};

const stackOf = (version: string) =>
  defineStack({
    template: readTemplate({
      heat_template_version: version,
      parameters,
      ...(version < '2016-10-14'
        ? {}
        : { conditions: { on: { equals: [1, 1] }, off: { not: 'on' } } }),
    }),
    environment: noEnvironment,
    files: { 'one.txt': 'content\n' },
    place: { id: 'i', name: 's', projectId: 'p', region: 'r' },
  });

test.each(versions.map(({ date }) => date))(
  'functions of version %s return the same results as Heat',
  (version) => {
    const stack = stackOf(version);
    const answers: (readonly [Value, unknown])[] = [];
    const expected: (readonly [Value, unknown])[] = [];
    for (const { given, since } of golden) {
      const answer = since.findLast((one) => one.version <= version);
      // The first version also had CloudFormation's functions, which are not implemented.
      if (
        answer === undefined ||
        (version === '2013-05-23' && JSON.stringify(given).includes('"Ref"'))
      )
        continue;
      expected.push([given, answer.refused === true ? 'refused' : answer.result]);
      answers.push([given, answerOf(() => evaluateIn(stack.inputs, given, unknownResources, []))]);
    }
    expect(answers).toEqual(expected);
  },
);

function answerOf(run: () => Value): unknown {
  try {
    return run();
  } catch (error) {
    if (isFailure(error, 'invalid')) return 'refused';
    throw error;
  }
}
