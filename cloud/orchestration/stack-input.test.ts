/** Request input is either applied or refused by name; stacks of earlier editions keep working. */
// @slow

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { tablesOf, updateRows } from '#core/state';
import { collectLocalFiles } from './stack-model/local-files.ts';
import type { StackTables } from './tables.ts';
import { noEnvironment } from './template/environment.ts';
import { Numeral } from './template/value-types.ts';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const head = 'heat_template_version: 2021-04-16\n';
const ask = (method: string, path: string, body?: object) =>
  cloud.call('member', method, path, body);

async function create(name: string, body: object): Promise<string> {
  const created = await ask('POST', '/stacks', { stack_name: name, ...body });
  expect(created.body).toHaveProperty('stack');
  expect((await cloud.settled(name)).stack_status).toBe('CREATE_COMPLETE');
  return new URL(created.location ?? '').pathname;
}

async function outputsOf(name: string): Promise<Record<string, unknown>> {
  const outputs: Record<string, string>[] = (await cloud.settled(name)).outputs;
  return Object.fromEntries(
    outputs.map((one) => [one.output_key, one.output_error ?? one.output_value]),
  );
}

async function invalidStored(): Promise<unknown[]> {
  const all = [];
  for await (const one of cloud.doubtfulStacks(new AbortController().signal)) all.push(one);
  return all;
}

async function refusalOf(method: string, path: string, body?: object): Promise<string> {
  const answer = await ask(method, path, body);
  expect(answer.status).toBe(400);
  return answer.body.error.message;
}

describe('request validation', () => {
  const resource = (text: string) => `${head}resources: {a: {type: OS::Heat::Value, ${text}}}`;
  const value = (text: string) => resource(`properties: {value: ${text}}`);
  const parameter = (text: string) => `${head}parameters: {p: {${text}}}`;
  const cfn = (text: string) => `AWSTemplateFormatVersion: 2010-09-09\n${text}`;

  test.each([
    ['', 'The template is empty'],
    [`\`\`\`yaml\n${head}\`\`\`\n`, 'line 1 is a Markdown code fence'],
    [`${head}resources:\n\u00a0 a: {type: T}`, 'no-break space'],
    [value('{\n \u00a0key: 1}'), 'no-break space'],
    [`${head}---\n${head}`, 'several documents'],
    [`${value('1')}\nresources: {}`, '"resources" is given twice'],
    [`${head}resources:\n  a: {type: A}\n  a: {type: B}`, '"a" is given twice'],
    [resource('condition: false, deletion_polcy: Retain'), 'definition: deletion_polcy'],
    [resource('properties: {value: 1}, metadata: [a]'), 'metadata type must be object'],
    [resource('properties: {value: 1}, external_id: '), 'external_id type must be string'],
    [resource('update_policy: {rolling_update: {}}'), 'Unknown Property rolling_update'],
    [resource('properties: {if: [true, [1], {}]}'), 'properties type must be map'],
    [
      resource('condition: {equals: [{get_attr: [b, c]}, 1]}'),
      '"get_attr" is invalid in this context',
    ],
    [
      value('{str_replace: {template: a, params: {}, a: b}}'),
      'Invalid arguments to "str_replace": a',
    ],
    [
      value('{repeat: {template: a, for_each: {}, permutation: false}}'),
      'did you mean permutations',
    ],
    [value('{str_split: [",", a, 0, 1]}'), 'not 4 arguments'],
    [value('{digest: [md5, "€"]}'), 'Latin-1'],
    [`${head}outputs: {o: {value: {yaql: {expression: "1 +"}}}}`, 'Bad expression'],
    [parameter('type: string, default: a, hidden: ture'), '"hidden" must be true or false'],
    [
      parameter('type: string, default: "1", constraints: [{range: {min: 1}}]'),
      'range constraint invalid for string',
    ],
    [
      parameter('type: string, default: A, constraints: [{length: {min: 1}, allowed_pattern: a}]'),
      'does not match pattern',
    ],
    [
      parameter('type: string, default: a, constraints: [{custom_constraint: nova.flavour}]'),
      '"nova.flavour" is not supported',
    ],
    [
      parameter('type: string, default: 10.0.0.0/33, constraints: [{custom_constraint: net_cidr}]'),
      'not a network',
    ],
    [cfn('Parameters: {p: {Type: String, Default: a, NoEco: true}}'), "Invalid key 'NoEco'"],
    [cfn('Parameters: {p: {Type: Numbr, Default: 1}}'), 'Invalid type (Numbr)'],
    [cfn('Outputs: {o: {Value: {"Fn::Join": [",", [a], [b]]}}}'), 'it takes 2, not 3'],
    ['AWSTemplateFormatVersion: 2020-09-09', 'template version is invalid'],
  ])('refuses the invalid template %j', async (template, message) => {
    expect(await refusalOf('POST', '/stacks', { stack_name: 's', template })).toContain(message);
  });

  test.each([
    ['parameters: [', 'Error parsing environment'],
    ['parameter_default: {}', 'did you mean parameter_defaults'],
    ['parameters: {a: 1}\nparameters: {b: 2}', '"parameters" is given twice'],
    ['parameter_merge_strategies: {a: deepmerge}', "Invalid merge strategy 'deepmerge'"],
    ['encrypted_param_names: a', 'must be a list'],
    ['event_sinks: [{type: zaqar-queue, target: q}]', 'Event sinks are not supported'],
    [
      'resource_registry: {resources: {a: {b: {hooks: pre_create}}}}',
      'Invalid hook type "pre_create"',
    ],
    [
      'resource_registry: {resources: {a: {restricted_actions: [delete]}}}',
      'Invalid restricted_action type "delete"',
    ],
    [
      'resource_registry: {resources: {a: {restricted_action: replace}}}',
      'did you mean restricted_actions',
    ],
    [
      'resource_registry: {a: {restricted_actions: replace}}',
      'belong under resource_registry.resources',
    ],
  ])('refuses the invalid environment %j, and names its file', async (text, message) => {
    const body = { template: head, files: { 'site.yaml': text }, environment_files: ['site.yaml'] };
    const refusal = await refusalOf('POST', '/stacks', { stack_name: 's', ...body });
    expect([refusal.split(': ')[0], refusal]).toEqual([
      'site.yaml',
      expect.stringContaining(message),
    ]);
  });

  test.each([
    [{ paramters: { a: 1 } }, 'Unknown field "paramters" (did you mean parameters?)'],
    [{ resource_registry: { A: 'B' } }, 'belongs within "environment"'],
    [
      {
        template: `${head}resources: {a: {type: OS::Heat::Stack, properties: {template: ${JSON.stringify(resource('metadata: a'))}}}}`,
      },
      'resources.a.properties.template: resources.a: Resource a metadata type must be object',
    ],
    [{ template: value('{get_file: logo.png}'), files_container: 'c' }, 'logo.png is not UTF-8'],
    [
      {
        template: `${head}resources: {a: {type: in.yaml}}`,
        files: { 'in.yaml': `${head}output: {}` },
      },
      'in.yaml: The template section is invalid: output (line 2)',
    ],
  ])('refuses the invalid fields %j', async (body, message) => {
    expect(
      await refusalOf('POST', '/stacks', { stack_name: 's', template: head, ...body }),
    ).toContain(message);
  });

  test('refuses a parameter or filter that does not exist', async () => {
    const template = parameter('type: string, default: a');
    const path = await create('tagged', { template, tags: 'a,b', name: 'a field of the client' });
    for (const body of [{ parameters: { pp: 1 } }, { clear_parameters: ['pp'] }])
      expect(await refusalOf('PATCH', path, body)).toContain('The Parameter (pp) was not defined');
    for (const list of ['/stacks', `${path}/resources`, '/resource_types'])
      expect(await refusalOf('GET', `${list}?nme=x`)).toContain('Invalid filter parameters: nme');
    expect(await refusalOf('GET', `${path}/events?resource_nme=x`)).toContain('resource_name?');
    expect(await refusalOf('GET', '/stacks?sort_dir=down')).toContain('Unknown sort direction');
    const counts = ['tags-any=b,c', 'tags-any=c', 'tenant_id=other', 'disable_rollback=False'].map(
      async (query) => (await ask('GET', `/stacks?name=tagged&${query}`)).body.stacks.length,
    );
    expect(await Promise.all(counts)).toEqual([1, 0, 0, 0]);
  });
});

test('the listing continues after a marker whose stack was deleted', async () => {
  const paths = [];
  for (const name of ['p1', 'p2', 'p3'])
    paths.push(await create(name, { template: head, tags: 'paged' }));
  const list = async (query: string) => (await ask('GET', `/stacks?tags=paged&${query}`)).body;
  const first = await list('limit=2');
  expect(first.stacks).toMatchObject([{ stack_name: 'p3' }, { stack_name: 'p2' }]);
  await ask('DELETE', paths[1] ?? '');
  await until(async () => expect((await list('')).stacks.length).toBe(2));
  const next = new URL(first.links[0].href).searchParams;
  expect(await list(`${next}&with_count=true`)).toMatchObject({
    stacks: [{ stack_name: 'p1' }],
    count: 2,
  });
  expect((await list(`${next}&sort_keys=stack_name,stack_status`)).stacks).toMatchObject([
    { stack_name: 'p3' },
  ]);
});

test('an update returns a JSON object, which openstacksdk requires', async () => {
  const path = await create('answered', { template: head });
  for (const method of ['PUT', 'PATCH'])
    expect((await ask(method, path, { template: head })).body).toMatchObject({
      code: '202 Accepted',
    });
});

test('harmless input that Heat or an earlier release accepts is accepted', async () => {
  const template = `${head}parameters: {pool: {type: string, default: '', constraints: [{custom_constraint: trove.flavor}]}}
resources: {a: {type: OS::Heat::None, metadata: []}}
outputs: {o: {value: {str_replace: {template: a, params: {a: b}, description: c}}}}`;
  const path = await create('harmless', {
    template,
    files: { empty: '', blank: '\n' },
    environment_files: ['empty', 'blank'],
    parameter_defaults: {},
    converge: true,
    tags: ['x', 'y'],
  });
  expect(await outputsOf('harmless')).toEqual({ o: 'b' });
  const patch = { template: head, parameters: { pool: 'a' }, clear_parameters: ['absent'] };
  expect((await ask('PATCH', path, patch)).status).toBe(202);
  expect(await cloud.settled('harmless')).toMatchObject({
    stack_status: 'UPDATE_COMPLETE',
    tags: ['x', 'y'],
  });
  for (const list of ['/stacks', `${path}/resources`, `${path}/events`, '/resource_types'])
    expect((await ask('GET', `${list}?limit=9&page=1&_=2&version=3&sort_keys=age`)).status).toBe(
      200,
    );
});

test('a deleted stack is shown for deletedKeepDays', async () => {
  const path = await create('expiring', { template: head });
  const shownAfter = async (days: number) => {
    const deleted = { deleted_at_us: (Date.now() - days * 86_400_000) * 1_000 };
    await updateRows(
      cloud.state.db.$extendTables<StackTables>(),
      'stack',
      { name: 'expiring' },
      deleted,
    );
    const listed = await ask('GET', '/stacks?show_deleted=true&name=expiring');
    return [(await ask('GET', path)).status, listed.body.stacks.length];
  };
  expect(await shownAfter(13)).toEqual([200, 1]);
  expect(await shownAfter(15)).toEqual([404, 0]);
});

test('environment files are merged by their strategies', async () => {
  const template = `${head}parameters: {map: {type: json}, deep: {type: json}, list: {type: comma_delimited_list}, text: {type: string}, kept: {type: number}}
outputs: {all: {value: [{get_param: map}, {get_param: deep}, {get_param: list}, {get_param: text}, {get_param: kept}]}}`;
  const files = {
    one: `parameter_merge_strategies: {default: merge, deep: deep_merge, kept: overwrite}\rparameters: {map: {a: [1], b: 1}, deep: {a: [1]}, list: "a,b", text: x, kept: 1}`,
    two: `parameters: {map: '{"a": [2]}', deep: {a: [2]}, list: [c], text: y, kept: }`,
    odd: 'parameter_merge_strategies: {text: overwrite}\nparameters: {text: z}',
  };
  const path = await create('merged', { template, files, environment_files: ['one', 'two'] });
  expect((await outputsOf('merged')).all).toEqual([
    { a: [2], b: 1 },
    { a: [1, 2] },
    ['a', 'b', 'c'],
    'xy',
    1,
  ]);
  expect(
    await refusalOf('PUT', path, { template, files, environment_files: ['one', 'odd'] }),
  ).toContain("Conflicting merge strategy 'overwrite' for parameter 'text' in file 'odd'");
});

test('a float without a fraction stays a number, and is formatted as in Python', async () => {
  const template = {
    heat_template_version: '2021-04-16',
    parameters: { version: { type: 'string', default: new Numeral('1.0') } },
    resources: {
      config: {
        type: 'OS::Heat::CloudConfig',
        properties: { cloud_config: { high: new Numeral('2.0') } },
      },
      kept: { type: 'OS::Heat::Value', properties: { value: new Numeral('3.0') } },
    },
    outputs: {
      config: { value: { get_attr: ['config', 'config'] } },
      number: { value: { get_attr: ['kept', 'value'] } },
      text: {
        value: {
          str_replace: {
            template: 'a b',
            params: { a: { get_param: 'version' }, b: { get_attr: ['kept', 'value'] } },
          },
        },
      },
    },
  };
  const json = JSON.stringify(template);
  const forms = { map: template, json: json.replace('3.0', '3e0'), yaml: `# YAML\n${json}` };
  for (const [name, form] of Object.entries(forms)) {
    await create(name, { template: form });
    expect(await outputsOf(name)).toEqual({
      config: '#cloud-config\nhigh: 2.0\n',
      number: 3,
      text: '1.0 3.0',
    });
  }
});

test('a nested template reads its facade, and every matching registry entry applies', async () => {
  const template = `${head}resources: {web1: {type: My::Web, metadata: {a: 1}, deletion_policy: Retain}}
outputs: {o: {value: {get_attr: [web1, o]}}}`;
  const inner = `${head}outputs: {o: {value: [{resource_facade: metadata}, {resource_facade: deletion_policy}]}}`;
  const resources = { '*': { restricted_actions: 'update' }, 'web[0-9]': { 'My::Web': 'in.yaml' } };
  await create('facade', {
    template,
    files: { 'in.yaml': inner },
    environment: { resource_registry: { resources } },
  });
  expect((await outputsOf('facade')).o).toEqual([{ a: 1 }, 'Retain']);
});

test('a stack of edition 1 opens, updates and deletes with its old values, and doctor lists it', async () => {
  const config = (high: string) => `${head}parameters: {p: {type: string, default: a}}
resources: {c: {type: OS::Heat::CloudConfig, properties: {cloud_config: {high: ${high}}}}}
outputs: {id: {value: {get_resource: c}}, config: {value: {get_attr: [c, config]}}}\n`;
  const refused = `${config('2.0')}conditions: {c: {yaql: {expression: '"ab".contains("a")'}}, d: {equals: [{get_file: f}, 1]}}`;
  const path = await create('old', { template: config('"2.0"') });
  const before = await outputsOf('old');
  const store = async (template: string) => {
    const [id = ''] = path.split('/').slice(-1);
    await cloud.state.transaction(async (untyped) => {
      const tx = tablesOf<StackTables>(untyped);
      const stack = tx.selectFrom('stack').select('wanted').where('id', '=', id);
      const number = Number((await stack.executeTakeFirstOrThrow()).wanted) + 1;
      const content = `stack/${id}/${number}|${JSON.stringify({ template, files: {}, environment: noEnvironment })}`;
      await tx
        .insertInto('stack_revision')
        .values({ stack_id: id, number, action: 'UPDATE', content })
        .execute();
      await tx
        .updateTable('stack')
        .set({ wanted: number, settled: number })
        .where('id', '=', id)
        .execute();
    });
    return await invalidStored();
  };
  const listed = (cause: string) => [
    expect.objectContaining({
      resource: expect.stringContaining('stack old'),
      cause: expect.stringContaining(cause),
    }),
  ];

  expect(await store(refused)).toEqual(listed('"get_file" is invalid in this context'));
  for (const [method, body] of [
    ['PATCH', { parameters: { p: 'b' } }],
    ['PUT', { template: refused }],
  ] as const) {
    expect((await ask(method, path, body)).status).toBe(202);
    expect(await outputsOf('old')).toEqual(before);
  }
  expect(await refusalOf('PUT', path, { template: `${refused}\ndescription: new` })).toContain(
    'get_file',
  );

  expect(await store(config('2.0'))).toEqual(listed('resources.c.properties.cloud_config'));
  await ask('PUT', path, { template: `${config('2.0')}description: new` });
  expect(parse(String((await outputsOf('old')).config))).toEqual({ high: 2 });
  expect(await invalidStored()).toEqual([]);

  await store(refused);
  expect((await ask('DELETE', path)).status).toBe(204);
  await until(async () => expect((await ask('GET', '/stacks?name=old')).body.stacks).toEqual([]));
});

describe('local template files', () => {
  const inner = `${head}resources:\n  v: {type: OS::Heat::Value, properties: {value: {get_file: ../setup.sh}}}\n`;
  const outer = `${head}resources:\n  a:\n    type: lib/inner.yaml # nested\n  b: {type: My::Type}\n`;
  const disk: Record<string, Buffer> = {
    '/s/web.yaml': Buffer.from(`\ufeff${outer}`, 'utf16le'),
    '/s/site.yaml': Buffer.from('resource_registry: {My::Type: lib/inner.yaml}'),
    '/s/lib/inner.yaml': Buffer.from(inner),
    '/s/setup.sh': Buffer.from('echo\r\n'),
    '/s/empty.yaml': Buffer.from('\n'),
    '/t/web.yaml': Buffer.from(outer),
  };
  const read = (path: string): Buffer => {
    if (disk[path] !== undefined) return disk[path];
    throw new Failure('missing', 'file-unreadable', `${path} does not exist`);
  };
  const collect = (template: string, stored: string[] = []) =>
    collectLocalFiles(
      { template, environments: ['/s/site.yaml'] },
      { read, stored: new Set(stored) },
    );

  test('are planned as the client would send them', async () => {
    const [url, script] = ['file:///s/lib/inner.yaml', 'file:///s/setup.sh'];
    await create('planned', {
      template: parse(outer.replace('lib/inner.yaml', url)),
      environment_files: ['file:///s/site.yaml'],
      files: {
        'file:///s/site.yaml': JSON.stringify({ resource_registry: { 'My::Type': url } }),
        [url]: JSON.stringify(parse(inner.replace('../setup.sh', script))),
        [script]: 'echo\r\n',
      },
    });
    const effects = async () => {
      const collected = collect('/s/web.yaml', [...(await cloud.operators.fileNames('planned'))]);
      const body = { ...collected, environment_files: [...collected.environment_files] };
      return (await cloud.operators.plan('planned', body)).map(({ effect }) => effect);
    };
    expect(await effects()).toEqual(['none', 'none']);
    disk['/s/setup.sh'] = Buffer.from('echo new\n');
    expect(await effects()).toEqual(['update', 'update']);
  });

  test('keep their stored names, and are reported when they are missing or empty', () => {
    expect(collect('/s/web.yaml', ['lib/inner.yaml']).template).toBe(outer);
    expect(() => collect('/s/empty.yaml')).toThrow(
      withCode('unreadable-text', '/s/empty.yaml is empty'),
    );
    expect(() => collect('/t/web.yaml')).toThrow(
      withCode('file-unreadable', '/t/lib/inner.yaml does not exist (named in /t/web.yaml)'),
    );
  });
});
