/** Template parsing: YAML, error locations, parameters, conditions and environments. */

import { Script } from 'node:vm';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { messageOf } from '#common';
import { knownPropertiesOf } from '../resource-runtime/properties.ts';
import { value as valueType } from '../types/heat/values.ts';
import { defineStack, evaluateIn, type ResourceScope } from './definition.ts';
import { mergeEnvironments, readEnvironment, typeFor } from './environment.ts';
import { parameterText } from './parameters.ts';
import { readTemplate } from './template.ts';
import { Numeral, type Value } from './value-types.ts';
import { parseYaml } from './yaml.ts';

const define = (text: string, environment: Value = {}, files = {}) =>
  defineStack({
    template: readTemplate(text),
    environment: readEnvironment(environment),
    files,
    place: { id: 'i', name: 's', projectId: 'p', region: 'r' },
  });

const why = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    return messageOf(error);
  }
  return 'nothing wrong';
};

describe('YAML', () => {
  test('is read as PyYAML reads it', () => {
    const text = [
      'n: n',
      'yes: [yes, No, on, y, true]',
      'numbers: [0644, 0x1f, 1_000, 10:30, 08, 12e34, 1.5, 1.0, 12345678901234567890]',
      'date: 2012-10-17',
      'nothing: [~, null, ""]',
      'base: &base {k: 1}',
      'more: {<<: *base, j: 2}',
      'twice: 1',
      'twice: 2',
    ].join('\n');
    expect(parseYaml(text).value).toEqual({
      n: 'n',
      true: [true, false, true, 'y', true],
      numbers: [
        420,
        31,
        1000,
        630,
        '08',
        '12e34',
        1.5,
        ...['1.0', '12345678901234567890'].map((text) => new Numeral(text)),
      ],
      date: '2012-10-17',
      nothing: [null, null, ''],
      base: { k: 1 },
      more: { k: 1, j: 2 },
      twice: 2,
    });
  });

  test('may have closing brackets that are indented too little', () => {
    const text = [
      'a:',
      '  b: [',
      '  1, "x',
      'y"',
      ']',
      '  c: {',
      '  d: 1',
      '}',
      '  e: |',
      '    [',
      '  f: 2',
    ];
    expect(parseYaml(text.join('\n')).value).toEqual({
      a: { b: [1, 'x y'], c: { d: 1 }, e: '[\n', f: 2 },
    });
    expect(why(() => parseYaml('a: [1'))).toContain('line 1');
  });

  test('may have a dash alone within brackets', () => {
    const text = ['a: { join: [ -, [ { b: c::d }, "-,", e-,-f ] ] }', 'g: [-, -]', 'h: {i: -}'];
    expect(parseYaml(text.join('\n')).value).toEqual({
      a: { join: ['-', [{ b: 'c::d' }, '-,', 'e-', '-f']] },
      g: ['-', '-'],
      h: { i: '-' },
    });
  });

  test('ends a final block scalar with a newline only if the file does', () => {
    const read = (text: string) => parseYaml(text).value;
    expect(['a: |\n  b', 'a: |\n  b\n', 'a: |\n  b\n ', 'a: |\n  b\n# c'].map(read)).toEqual(
      ['b', 'b\n', 'b\n', 'b\n'].map((a) => ({ a })),
    );
  });

  test('must be a single document, with any line endings', () => {
    for (const end of ['\r', '\r\n', '\r\r\n', '\u0085', '\u2028'])
      expect(parseYaml(['# c', 'a: |', '  b', '---', ''].join(end)).value).toEqual({ a: 'b\n' });
    expect(why(() => parseYaml('a: 1\n---\nb: 2'))).toContain('several documents');
    expect(parseYaml('a: 2.0\n---\nb: 2', { edition: 1 }).value).toEqual({ a: '2.0' });
  });

  test('parses any JSON to the same value', () => {
    fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 4 }), (value) => {
        const text = JSON.stringify(value);
        // Numbers that Python formats differently are `Numeral`s; see value.ts.
        fc.pre(!/\d[.e]|\d{15}/.test(text) && !text.includes('"<<"'));
        expect(parseYaml(text).value).toEqual(JSON.parse(text));
      }),
      { numRuns: 300 },
    );
  });

  test('refuses aliases that expand exponentially', () => {
    const lines = ['a0: &a0 [x, x, x, x, x, x, x, x, x]'];
    for (let at = 1; at < 9; at++)
      lines.push(
        `a${at}: &a${at} [${Array(9)
          .fill(`*a${at - 1}`)
          .join(', ')}]`,
      );
    expect(why(() => parseYaml(lines.join('\n')))).toMatch(/alias/i);
  });
});

const head = 'heat_template_version: 2021-04-16\n';

describe('a template', () => {
  test('reports the path and line of an error', () => {
    const resources = `${head}resources:\n  one:\n    type: OS::Heat::Value\n    properties:\n      value: {list_join: 1}\n`;
    const stack = define(resources);
    const one = stack.resources.get('one');
    const value = () => one && knownPropertiesOf(stack, valueType, one, noResources);
    expect(why(value)).toMatch(
      /^resources\.one\.properties\.value\.list_join: Incorrect .* \(line 6\)$/,
    );
    const wrong: readonly (readonly [text: string, why: RegExp])[] = [
      ['resources: {}', /^Template format version not found/],
      ['heat_template_version: 2014-01-01', /should be one of: 2013-05-23/],
      [`${head}resource: {}`, /section is invalid: resource \(line 2\)/],
      [
        `${head}resources: {a: {type: T, propertys: {}}}`,
        /^resources\.a: Invalid keyword.*propertys/,
      ],
      [`${head}resources: {a: {properties: {}}}`, /must contain a type key/],
      [`${head}resources: {a: {type: T, depends_on: b}}`, /reference "b"/],
      [
        `${head}resources: {a: {type: T, properties: {x: {get_resource: b}}}}`,
        /reference "b" \(in a\)/,
      ],
      [
        `${head}resources: {a: {type: T, depends_on: b}, b: {type: T, depends_on: a}}`,
        /Circular.*a -> b -> a/,
      ],
      [`${head}parameters: {a: {type: text}}`, /parameters\.a: Invalid type/],
      [`${head}parameters: {a: {type: number, default: x}}`, /Invalid default x/],
      [`${head}parameters: {a: {type: string}}`, /The Parameter \(a\) was not provided/],
      [`${head}conditions: {a: {not: b}, b: {not: a}}`, /Circular definition for condition/],
      [`${head}parameter_groups: [{parameters: [x]}]`, /does not reference a valid parameter/],
      ['AWSTemplateFormatVersion: 2010-09-09\nColour: red', /section is invalid: Colour/],
      [
        'AWSTemplateFormatVersion: 2010-09-09\nResources: {a: {Type: T, Properties: {x: {"Fn::Dance": 1}}}}',
        /Fn::Dance/,
      ],
    ];
    for (const [text, expected] of wrong) expect(why(() => define(text))).toMatch(expected);
  });

  test('takes dependencies only from active conditional branches', () => {
    const text = `${head}
parameters: {big: {type: boolean, default: false}}
conditions: {big: {get_param: big}}
resources:
  small: {type: T}
  large: {type: T, condition: big}
  user:
    type: T
    depends_on: [large]
    properties:
      size: {if: [big, {get_attr: [large, size]}, {get_attr: [small, size]}]}
outputs:
  size: {value: {get_attr: [user, size]}}
`;
    const needs = (environment: Value) => {
      const { resources } = define(text, environment);
      return [[...resources.keys()], [...(resources.get('user')?.requires ?? [])]];
    };
    expect(needs({})).toEqual([['small', 'user'], ['small']]);
    expect(needs({ parameters: { big: 'yes' } })).toEqual([['small', 'large', 'user'], ['large']]);
  });

  test('converts parameters to their types, and masks hidden ones', () => {
    const text = `${head}
parameters:
  names: {type: comma_delimited_list, default: [a, 1]}
  count: {type: number, constraints: [{range: {min: 1, max: 9}}, {modulo: {step: 2, offset: 1}}]}
  word: {type: string, hidden: true, constraints: [{allowed_pattern: "[a-z]+"}, {length: {max: 5}}]}
`;
    const defineWith = (parameters: Value) => () => define(text, { parameters });
    const { parameters, template } = defineWith({ count: '3', word: 'abc' })();
    expect([parameters.get('names'), parameters.get('count')]).toEqual([['a', '1'], 3]);
    const word = template.parameters.get('word');
    expect(word && parameterText(word, 'abc')).toBe('******');
    expect(why(defineWith({ count: 4, word: 'abc' }))).toContain('4 is not a multiple of 2');
    expect(why(defineWith({ count: 11, word: 'abc' }))).toContain('out of range (min: 1, max: 9)');
    expect(why(defineWith({ count: 3, word: 'secret7' }))).not.toContain('secret7');
    expect(why(defineWith({ count: 3, word: 'abc', other: 1 }))).toContain(
      '(other) was not defined',
    );
  });

  test('in CloudFormation format supports Fn::MemberListToMap', () => {
    const list = [
      '.member.1.Name=b',
      '.member.1.Value=2=2',
      '.member.0.Name=a',
      '.member.2.Name=c',
    ];
    const value = { 'Fn::MemberListToMap': ['Name', 'Value', [...list, '.member.0.Value=1']] };
    const stack = define(
      JSON.stringify({
        AWSTemplateFormatVersion: '2010-09-09',
        Outputs: { all: { Value: value }, odd: { Value: { 'Fn::MemberListToMap': ['Name'] } } },
      }),
    );
    const output = (name: string) =>
      evaluateIn(stack.inputs, stack.outputs.get(name)?.value ?? null, noResources, []);
    expect(output('all')).toEqual({ a: '1', b: '2=2' });
    expect(why(() => output('odd'))).toContain('Wrong Arguments');
  });

  test('stops a pattern with catastrophic backtracking', () => {
    const text = (pattern: string) => `${head}
parameters: {a: {type: string, default: "${'a'.repeat(40)}!", constraints: [{allowed_pattern: "${pattern}"}]}}`;
    expect(why(() => define(text('(a+)+')))).toContain('does not match pattern');
    // A lookahead needs JavaScript's engine, which must be stopped by the timeout.
    expect(why(() => define(text('(?=a)(a+)+')))).toContain('takes more than 200 ms');
  });

  test('does not refuse a pattern because the machine was busy', ({ onTestFinished }) => {
    const run = vi.spyOn(Script.prototype, 'runInContext').mockImplementationOnce(() => {
      throw Object.assign(new Error('timed out'), { code: 'ERR_SCRIPT_EXECUTION_TIMEOUT' });
    });
    onTestFinished(() => run.mockRestore());
    define(`${head}
parameters: {a: {type: string, default: ab, constraints: [{allowed_pattern: "(?=a)ab"}]}}`);
    expect(run.mock.results.at(-1)).toEqual({ type: 'return', value: true });
  });
});

test('environments are merged, and their registry resolves types', () => {
  const one = readEnvironment(
    'resource_registry: {"OS::Networking::*": "OS::Neutron::*", "My::Server": "file:///s.yaml"}',
  );
  const other = readEnvironment({
    parameters: { a: 1 },
    resource_registry: { resources: { 'web*': { 'My::Server': 'OS::Nova::Server' } } },
  });
  const { resource_registry: registry, parameters } = mergeEnvironments(one, other);
  expect(parameters).toEqual({ a: 1 });
  expect(typeFor(registry, 'OS::Networking::Port', 'p')).toBe('OS::Neutron::Port');
  expect(typeFor(registry, 'My::Server', 'db')).toBe('file:///s.yaml');
  expect(typeFor(registry, 'My::Server', 'web1')).toBe('OS::Nova::Server');
  expect(typeFor(registry, 'OS::Nova::Server', 'web1')).toBe('OS::Nova::Server');
  expect(why(() => readEnvironment({ resources: {} }))).toContain('wrong section "resources"');
});

const noResources: ResourceScope = { reference: () => null, attribute: () => null };
