/** Which secrets of a stack readers and members can see. */
// @slow
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';
import { get, hot, type Json, of, StackDriver } from './testing/stack-driver.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const mask = '******';

async function ask(user: string, method: string, path: string, body?: Json) {
  const answer = await cloud.call(user, method, path, body);
  expect(answer.status, `${path}: ${JSON.stringify(answer.body)}`).toBeLessThan(300);
  return answer.body;
}

let count = 0;
async function created(resources: Json, sections: Json = {}, more: Json = {}) {
  const name = `stack-${++count}`;
  const stack = new StackDriver((...request) => ask('member', ...request), name, cloud.ended);
  const status = await stack.create({}, { template: { ...hot(resources), ...sections }, ...more });
  const path = `/stacks/${name}/${(await stack.request('GET', '')).stack.id}`;
  return { stack, status, path, name };
}

/** Every API response about a stack and its nested stacks, by path. */
async function answers(user: string, name: string): Promise<Map<string, string>> {
  const bodies = new Map<string, string>();
  const read = async (path: string) => {
    const body = await ask(user, 'GET', path);
    bodies.set(path, JSON.stringify(body));
    return body;
  };
  await read('/stacks/detail?show_nested=true');
  for (const { stack_name: own, id } of (await read('/stacks?show_nested=true')).stacks) {
    if (own !== name && !own.startsWith(`${name}-`)) continue;
    const path = `/stacks/${own}/${id}`;
    for (const part of ['', '/template', '/environment', '/files']) await read(path + part);
    for (const one of (await read(`${path}/outputs`)).outputs)
      await read(`${path}/outputs/${one.output_key}`);
    for (const one of (await read(`${path}/snapshots`)).snapshots)
      await read(`${path}/snapshots/${one.id}`);
    for (const one of (await read(`${path}/events`)).events)
      await read(`${path}/resources/${one.resource_name}/events/${one.id}`);
    await read(`${path}/resources?with_detail=true&nested_depth=5`);
    for (const one of (await read(`${path}/resources`)).resources)
      for (const part of one.resource_status.startsWith('INIT') ? [''] : ['', '/metadata'])
        await read(`${path}/resources/${one.resource_name}${part}`);
  }
  for (const { id } of (await read('/software_configs')).software_configs)
    await read(`/software_configs/${id}`);
  return bodies;
}

const holding = (bodies: ReadonlyMap<string, string>, secret: string): string[] =>
  [...bodies].filter(([, text]) => text.includes(secret)).map(([path]) => path);

const attribute = (...path: readonly string[]) => ({ get_attr: path });
const parameter = (name: string) => ({ get_param: name });
const value = (input: unknown, more: Json = {}) => of('Heat::Value', { value: input }, more);
const hidden = (more: Json = {}) => ({ type: 'string', hidden: true, ...more });
const outputsOf = (values: Json) => ({
  outputs: Object.fromEntries(Object.entries(values).map(([name, one]) => [name, { value: one }])),
});

async function outputs(user: string, path: string): Promise<Record<string, string>> {
  const { stack } = await ask(user, 'GET', path);
  return Object.fromEntries(
    stack.outputs.map((one: Json) => [one.output_key, one.output_error ?? one.output_value]),
  );
}

/** Resources that store a copy of the value in every possible location. */
const copiesOf = (input: unknown): Json => ({
  copy: value(input, { metadata: { given: input } }),
  group: of('Heat::ResourceGroup', { count: 1, resource_def: value(input) }),
  script: of('Heat::CloudConfig', { cloud_config: { given: input } }),
  nested: { type: 'inner.yaml', properties: { given: input } },
});
const inner = (parameters: Json = {}) => ({
  'inner.yaml': JSON.stringify({
    ...hot({ copy: value(parameter('given')) }),
    parameters: { given: { type: 'json' }, ...parameters },
    ...outputsOf({ given: parameter('given') }),
  }),
});

const scaling: Json = {
  pool: of('Heat::AutoScalingGroup', { min_size: 0, max_size: 9, resource: of('Heat::None') }),
  grow: of('Heat::ScalingPolicy', {
    adjustment_type: 'change_in_capacity',
    scaling_adjustment: 1,
    auto_scaling_group_id: get('pool'),
  }),
};

describe('a secret that a stack generates', () => {
  test('is shown to members, and never to readers', async () => {
    const generated = {
      url: attribute('grow', 'alarm_url'),
      token: attribute('handle', 'token'),
      handle: get('cfn'),
      password: get('password'),
      key: attribute('key', 'SecretAccessKey'),
      within: attribute('passwords', 'resource.0.value'),
    };
    const { stack, path, name } = await created(
      {
        ...scaling,
        ...copiesOf(generated),
        handle: of('Heat::WaitConditionHandle'),
        cfn: { type: 'AWS::CloudFormation::WaitConditionHandle' },
        password: of('Heat::RandomString'),
        passwords: of('Heat::ResourceGroup', { resource_def: of('Heat::RandomString') }),
        key: { type: 'AWS::IAM::AccessKey', properties: { UserName: 'guest' } },
        plain: value('for all'),
      },
      outputsOf({ ...generated, plain: attribute('plain', 'value') }),
      { files: inner() },
    );
    await stack.request('POST', '/snapshots', {});
    expect(await stack.status()).toBe('SNAPSHOT_COMPLETE');
    const { plain, ...secrets } = await outputs('member', path);
    const [members, readers] = [await answers('member', name), await answers('reader', name)];
    for (const [what, secret] of Object.entries(secrets)) {
      expect(holding(members, secret.slice(-32)).length, what).toBeGreaterThan(8);
      expect(holding(readers, secret.slice(-32)), what).toEqual([]);
    }
    expect(await outputs('reader', path)).toMatchObject({ plain, url: mask, password: mask });
  });

  test.each(['GET export', 'DELETE abandon', 'PATCH preview'])(
    '%s is forbidden to readers',
    async (what) => {
      const [method = '', part] = what.split(' ');
      const { path } = await created({});
      const body = method === 'PATCH' ? {} : undefined;
      expect((await cloud.call('reader', method, `${path}/${part}`, body)).status).toBe(403);
    },
  );

  test('a leaked signal URL stops working when its resource is replaced', async () => {
    const { stack, path } = await created(
      scaling,
      outputsOf({ url: attribute('grow', 'alarm_url') }),
    );
    const token = async () => (await outputs('member', path)).url?.replace(/.*\//, '');
    const signal = async (one?: string) =>
      (await cloud.call('', 'POST', `/signals/${one}`, {})).status;
    const leaked = await token();
    await stack.request('PATCH', '/resources/grow', { mark_unhealthy: true });
    await stack.request('PATCH', '', {});
    expect(await stack.status()).toBe('UPDATE_COMPLETE');
    expect([await signal(leaked), await signal(await token())]).toEqual([401, 200]);
  });
});

describe('a hidden parameter', () => {
  const secrets = ['by-request', 'by-environment', 'by-default', 'of-nested', 'in-json'];
  const sections = {
    parameters: {
      one: hidden(),
      two: hidden(),
      three: hidden({ default: 'by-default' }),
      four: hidden({ type: 'json' }),
      open: { type: 'string' },
    },
    ...outputsOf({ one: parameter('one') }),
  };
  const request = {
    parameters: { one: 'by-request', four: '{"password": "in-json"}' },
    environment: {
      parameter_defaults: { two: 'by-environment', deep: 'of-nested', open: 'plain' },
    },
    files: inner({ deep: hidden() }),
  };
  const resources = copiesOf(['one', 'two', 'three', 'four'].map(parameter));

  test('is never shown to readers, and is masked in parameters and environments for members', async () => {
    const { stack, path, name } = await created(resources, sections, request);
    await stack.request('POST', '/snapshots', {});
    await stack.status();
    const [members, readers] = [await answers('member', name), await answers('reader', name)];
    const inputs = new RegExp(`/environment$|/detail|/${name}-.*/template$`);
    for (const secret of secrets) {
      expect(holding(readers, secret), secret).toEqual([]);
      expect(
        holding(members, secret).filter((one) => inputs.test(one)),
        secret,
      ).toEqual([]);
    }
    expect(await ask('reader', 'GET', `${path}/environment`)).toMatchObject({
      parameter_defaults: { two: mask, deep: mask, open: 'plain' },
    });
    // Clients send these back, and an adoption needs the values.
    expect(await stack.request('GET', '/template')).toEqual({ ...hot(resources), ...sections });
    expect((await stack.request('GET', '/export')).environment.parameters.one).toBe('by-request');
    expect(await outputs('member', path)).toEqual({ one: 'by-request' });
  });

  test('is masked in previews of new and nested stacks', async () => {
    const template = { ...hot(resources), ...sections };
    const fresh = await ask('member', 'POST', '/stacks/preview', {
      stack_name: 'a',
      template,
      ...request,
    });
    const { stack, name } = await created(resources, sections, request);
    const { group } = await stack.ids();
    const { stacks } = await ask('member', 'GET', `/stacks?show_nested=true&id=${group}`);
    expect(stacks[0].stack_name).toContain(name);
    const nested = `/stacks/${stacks[0].stack_name}/${group}/preview`;
    const plan = await ask('member', 'PUT', nested, { template: hot({ 0: value('other') }) });
    for (const text of [fresh, plan].map((one) => JSON.stringify(one))) {
      expect(text).toContain(`["${mask}","${mask}","${mask}",{"password":"${mask}"}]`);
      expect(secrets.filter((secret) => text.includes(secret))).toEqual([]);
    }
  });

  test('stays masked while a failed update has left its former value in place', async () => {
    const copies = copiesOf([parameter('one')]);
    const parameters = { one: hidden() };
    const requestWith = (one: string) => ({ parameters: { one }, files: inner() });
    const { stack, name } = await created(copies, { parameters }, requestWith('former-value'));
    const held = Object.entries(copies).map(([key, one]) => [
      key,
      { ...(one as Json), depends_on: 'bad' },
    ]);
    const bad = of('Heat::TestResource', { fail: true });
    const template = { ...hot({ ...Object.fromEntries(held), bad }), parameters };
    expect(await stack.update({}, { template, ...requestWith('newer-value') })).toMatch(/FAILED/);
    expect(holding(await answers('member', name), 'former-value')).not.toEqual([]);
    expect(holding(await answers('reader', name), 'former-value')).toEqual([]);
  });

  test('is not stored in the reason of a failure', async () => {
    const port = of('Neutron::Port', { network: parameter('one') });
    const group = of('Heat::ResourceGroup', { resource_def: port });
    const { stack } = await created({});
    const template = { ...hot({ group }), parameters: { one: hidden() } };
    const more = { template, parameters: { one: 'no-such-net' }, disable_rollback: false };
    expect(await stack.update({}, more)).toBe('ROLLBACK_COMPLETE');
    const { db } = cloud.state;
    const tables = ['stack', 'stack_event'].map((name) =>
      db
        .selectFrom(name as never)
        .selectAll()
        .execute(),
    );
    expect(JSON.stringify(await Promise.all(tables))).not.toContain('no-such-net');
    expect((await stack.request('GET', '')).stack.stack_status_reason).toContain(mask);
  });
});

describe('a secret that masking would not recognize', () => {
  test('is hidden from readers when a function has split it', async () => {
    const part = { str_split: [':', parameter('login'), 1] };
    const { path, name } = await created(
      copiesOf([part]),
      { parameters: { login: hidden() }, ...outputsOf({ part, copy: attribute('copy', 'value') }) },
      { parameters: { login: 'root:open-up' }, files: inner() },
    );
    expect(await outputs('member', path)).toEqual({ part: 'open-up', copy: ['open-up'] });
    expect(holding(await answers('reader', name), 'open-up')).toEqual([]);
  });

  test('does not hide the values of a stack without secrets', async () => {
    const copy = value({ str_split: [':', 'a:open', 1] });
    const { path } = await created({ copy }, outputsOf({ copy: attribute('copy', 'value') }));
    expect(await outputs('reader', path)).toEqual({ copy: 'open' });
  });
});
