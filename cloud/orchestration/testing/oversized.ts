/** Small requests that cause a great deal of work. Each must succeed or hit a limit. */
import type { Value, ValueMap } from '../template/value-types.ts';

export interface OversizedRequest {
  readonly method: 'GET' | 'POST';
  /** Relative to the orchestration service's `/v1/PROJECT`. */
  readonly path: string;
  readonly body?: ValueMap;
}

export interface Oversized {
  /** Sent first, and not measured. */
  readonly before?: () => readonly OversizedRequest[];
  readonly request: () => OversizedRequest;
  /** The expected message of a 400 response. Without it, 200 is expected. */
  readonly refusal?: RegExp;
}

const version = '2021-04-16';

export const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

export const mapOf = (count: number, prefix: string, make: (index: number) => Value): ValueMap =>
  Object.fromEntries(times(count, (index) => [`${prefix}${index}`, make(index)]));

export const nested = (count: number, seed: Value, wrap: (inner: Value, level: number) => Value) =>
  times(count, (level) => level).reduce<Value>(wrap, seed);

export const templateOf = (resources: ValueMap, more: ValueMap = {}): ValueMap => ({
  heat_template_version: version,
  resources,
  ...more,
});

export const valueResource = (value: Value): ValueMap => ({
  type: 'OS::Heat::Value',
  properties: { value },
});

export const none = { type: 'OS::Heat::None' };

export const groupOf = (count: Value, member: Value): ValueMap => ({
  type: 'OS::Heat::ResourceGroup',
  properties: { count, resource_def: member },
});

export const yaql = (expression: string, data: Value = null): ValueMap => ({
  yaql: { expression, data },
});

export const doubling = `[[1]]${'.select($+$)'.repeat(30)}.len()`;

const numbers = (count: number) => times(count, (index) => index);
const yamlOf = (text: string) => `heat_template_version: ${version}\n${text}`;

const values = /need more than 2000000 values/;
const bytes = /need more than 67108864 bytes/;
const resources = /Maximum resources per stack exceeded/;
const deep = /nested more than 500 levels/;
const longText = /is too long. Keep it within 4194304/;
const steps = /too many steps or too much memory \(limit: 2000000/;

const posted = (path: string, body: () => ValueMap, refusal?: RegExp): Oversized => ({
  request: () => ({ method: 'POST', path, body: { stack_name: 's', ...body() } }),
  ...(refusal && { refusal }),
});
const body = (make: () => ValueMap, refusal?: RegExp) => posted('/stacks/preview', make, refusal);
const template = (make: () => Value, refusal?: RegExp) =>
  body(() => ({ template: make() }), refusal);
const value = (make: () => Value, refusal?: RegExp) =>
  template(() => templateOf({ v: valueResource(make()) }), refusal);
const parameter = (make: () => ValueMap, refusal?: RegExp) =>
  template(() => templateOf({}, { parameters: { p: make() } }), refusal);

/** A value that can use the large parameter `p`. */
const withParameter = (preset: () => Value, use: () => Value, refusal: RegExp) =>
  template(
    () =>
      templateOf(
        { v: valueResource(use()) },
        { parameters: { p: { type: 'json', default: preset() } } },
      ),
    refusal,
  );
const p = { get_param: 'p' };

/** Each file uses the next one in all of its resources. */
const filesInFiles = () => {
  const file = (level: number) =>
    templateOf(mapOf(100, 'r', () => (level < 5 ? { type: `f${level + 1}.yaml` } : none)));
  const files = times(5, (level) => [`f${level + 1}.yaml`, JSON.stringify(file(level + 1))]);
  return { template: file(0), files: Object.fromEntries(files) };
};

const functions: Readonly<Record<string, Oversized>> = {
  'yaql-doubling': value(() => yaql(doubling), steps),
  'yaql-many': value(() => times(1_000, () => yaql('range(50000).sum()')), values),
  'yaql-search': value(() => yaql('("a" * 400000).lastIndexOf("a" * 200000 + "b")'), values),
  'yaql-variables': value(
    () =>
      yaql(
        `${'let(1) -> '.repeat(90)}def(f, switch($ = 0 => 0, true => f($ - 1) + f($ - 1))) -> f(40)`,
      ),
    steps,
  ),
  'repeat-in-repeat': value(
    () =>
      nested(5, 'x', (inner, level) => ({
        repeat: { for_each: { [`K${level}`]: numbers(100) }, template: inner },
      })),
    values,
  ),
  'repeat-keys': value(() => ({
    repeat: { for_each: mapOf(40, 'k', () => ['$'.repeat(10)]), template: 'k0' },
  })),
  'repeat-text': value(
    () => ({
      repeat: {
        for_each: mapOf(9, 'k', (index) => [`k${index + 1}`.repeat(1_000)]),
        template: 'k0',
      },
    }),
    bytes,
  ),
  'concat-unique': value(() => ({ list_concat_unique: [numbers(100_000)] })),
  'filter-lists': value(() => ({ filter: [numbers(60_000), numbers(60_000)] })),
  'merge-maps': value(() => ({ map_merge: times(150_000, () => ({})) })),
  'replace-keys': value(
    () => ({
      str_replace: {
        template: 'ab'.repeat(200_000),
        params: { ...mapOf(50_000, 'k', () => 1), a: 1 },
      },
    }),
    values,
  ),
  'replace-text': value(
    () => ({ str_replace: { template: 'a'.repeat(100_000), params: { a: 'b'.repeat(100_000) } } }),
    longText,
  ),
  'join-delimiter': value(
    () => ({ list_join: ['x'.repeat(500_000), times(100_000, () => '')] }),
    longText,
  ),
  'join-escapes': withParameter(
    () => ['"'.repeat(500_000)],
    () => nested(6, p, (inner) => ({ list_join: ['', [[inner]]] })),
    longText,
  ),
  'url-in-url': withParameter(
    () => ({ text: 'é'.repeat(500_000) }),
    () => nested(10, { get_param: ['p', 'text'] }, (path) => ({ make_url: { path } })),
    values,
  ),
  'replace-values': withParameter(
    () => numbers(50_000),
    () => ({ map_replace: [mapOf(20_000, 'k', () => 'v'), { values: { v: p } }] }),
    values,
  ),
  'parameter-copies': withParameter(
    () => numbers(50_000),
    () => times(20_000, () => p),
    values,
  ),
  'file-copies': body(
    () => ({
      template: templateOf({ v: valueResource(times(20_000, () => ({ get_file: 'f' }))) }),
      files: { f: 'x'.repeat(1_000_000) },
    }),
    bytes,
  ),
  'mapping-copies': template(
    () => ({
      AWSTemplateFormatVersion: '2010-09-09',
      Mappings: { m: mapOf(20_000, 'k', () => ({ a: 1 })) },
      Outputs: { o: { Value: times(20_000, () => ({ 'Fn::FindInMap': ['m', 'k0', 'a'] })) } },
    }),
    values,
  ),
};

const parameters: Readonly<Record<string, Oversized>> = {
  patterns: parameter(() => ({
    type: 'string',
    default: 'a'.repeat(18),
    constraints: times(3_000, () => ({ allowed_pattern: '(?=a)(?:(a+)+b|a*)' })),
  })),
  'distinct-patterns': parameter(
    () => ({
      type: 'string',
      default: 'a'.repeat(19),
      constraints: times(3_000, (index) => ({ allowed_pattern: `(?=a)(?:(a+)+b${index}|a*)` })),
    }),
    /need more than \d+ ms of processor time|takes more than 200 ms/,
  ),
  'pattern-states': parameter(
    () => ({
      type: 'string',
      default: 'a'.repeat(1_000_000),
      constraints: [{ allowed_pattern: '(a?){1000}a*' }],
    }),
    values,
  ),
  'allowed-values': parameter(() => {
    const all = times(60_000, String);
    return { type: 'comma_delimited_list', default: all, constraints: [{ allowed_values: all }] };
  }),
  'length-constraints': parameter(
    () => ({
      type: 'string',
      default: 'a'.repeat(1_000_000),
      constraints: times(30_000, () => ({ length: { min: 1 } })),
    }),
    values,
  ),
  'long-number': parameter(
    () => ({ type: 'number', default: `${'1'.repeat(1_000_000)}x` }),
    /Invalid default/,
  ),
  'named-resources': parameter(
    () => ({
      type: 'comma_delimited_list',
      default: times(100_000, String),
      constraints: [{ custom_constraint: 'keystone.user' }],
    }),
    values,
  ),
  'json-deep': parameter(
    () => ({ type: 'json', default: `${'['.repeat(100_000)}${']'.repeat(100_000)}` }),
    deep,
  ),
};

const structures: Readonly<Record<string, Oversized>> = {
  'groups-in-groups': template(
    () => templateOf({ g: nested(3, none, (member) => groupOf(1_000, member)) }),
    resources,
  ),
  'groups-side-by-side': template(
    () => templateOf(mapOf(3, 'g', () => groupOf(500, none))),
    resources,
  ),
  'group-copies': template(
    () => templateOf({ g: groupOf(900, valueResource(numbers(100_000))) }),
    values,
  ),
  'chain-length': template(
    () =>
      templateOf({
        c: {
          type: 'OS::Heat::ResourceChain',
          properties: { resources: times(50_000, () => none.type) },
        },
      }),
    resources,
  ),
  'files-in-files': body(filesInFiles, resources),
  'validate-files-in-files': posted('/validate?show_nested=true', filesInFiles, values),
  'condition-chain': template(
    () =>
      templateOf(
        {},
        {
          conditions: {
            ...mapOf(30_000, 'c', (index) => ({ not: `c${index + 1}` })),
            c30000: true,
          },
        },
      ),
    /nested too deeply/,
  ),
  'dense-dependencies': template(() =>
    templateOf(
      mapOf(600, 'r', (index) => ({ ...none, depends_on: times(index, (one) => `r${one}`) })),
    ),
  ),
  'implicit-dependencies': template(
    () =>
      templateOf({
        ...mapOf(500, 'i', (index) => ({
          type: 'OS::Neutron::RouterInterface',
          depends_on: times(index, (one) => `i${one}`),
        })),
        ...mapOf(500, 'f', () => ({ type: 'OS::Neutron::FloatingIP' })),
      }),
    /Property router not assigned/,
  ),
  'registry-patterns': body(
    () => ({
      template: templateOf(mapOf(1_000, 'a'.repeat(250), () => none)),
      environment: {
        resource_registry: { resources: mapOf(2_000, `*${'a'.repeat(200)}b`, () => ({})) },
      },
    }),
    values,
  ),
};

const documents: Readonly<Record<string, Oversized>> = {
  'environment-files': body(
    () => ({
      template: templateOf({}),
      files: { e: `parameter_defaults:\n${times(20_000, (n) => `  p${n}: [1, 2]\n`).join('')}` },
      environment_files: times(100, () => 'e'),
    }),
    /more than 300000 tokens|need more than 2000000 values/,
  ),
  'large-yaml': template(
    () =>
      yamlOf(
        `resources:\n  v:\n    type: ${none.type}\n    metadata: {a: [${'1,'.repeat(260_000)}1]}\n`,
      ),
    /more than 300000 tokens/,
  ),
  'yaml-deep': template(
    () => yamlOf(`description: ${'['.repeat(100_000)}${']'.repeat(100_000)}`),
    deep,
  ),
  'yaml-deep-blocks': template(() => yamlOf(`description:\n${'- '.repeat(100_000)}x`), deep),
  'yaml-own-alias': template(() => yamlOf('description: &a [*a]\n'), /within its own anchor/),
  'yaml-many-aliases': template(() =>
    yamlOf(`description:\n${times(6_000, (n) => `- &a${n} [x]\n- *a${n}\n`).join('')}`),
  ),
  'yaml-merges': template(
    () =>
      yamlOf(
        `description:\n- &m0 {a: 1}\n${times(40, (n) => `- &m${n + 1} {<<: [*m${n}, *m${n}]}\n`).join('')}`,
      ),
    values,
  ),
  'yaml-margin': template(
    () => yamlOf(`description:\n${' '.repeat(200_000)}a: [\n${'b,\n'.repeat(20_000)}]`),
    bytes,
  ),
  'yaml-errors': template(() => yamlOf(`description: [${', '.repeat(100_000)}]`), /Error parsing/),
  'software-configs': {
    before: () =>
      times(100, (index) => ({
        method: 'POST',
        path: '/software_configs',
        body: { name: `c${index}`, config: 'x'.repeat(2_000_000) },
      })),
    request: () => ({ method: 'GET', path: '/software_configs?limit=1' }),
  },
};

export const oversizedRequests = { ...functions, ...parameters, ...structures, ...documents };
