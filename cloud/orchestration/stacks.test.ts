/** The lifecycle of stacks through the API, against in-memory services. */
// @slow

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const head = 'heat_template_version: 2021-04-16\n';
const web = `${head}
description: a web server
parameters: {flavor: {type: string, default: small}, secret: {type: string, default: hush, hidden: true}}
resources:
  net: {type: OS::Neutron::Net, properties: {name: inside}}
  subnet: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.0.0.0/24}}
  port: {type: OS::Neutron::Port, properties: {network: {get_resource: net}}}
  server:
    type: OS::Nova::Server
    properties:
      flavor: {get_param: flavor}
      image: blank
      networks: [{port: {get_resource: port}}]
  password: {type: OS::Heat::RandomString, properties: {length: 20}}
outputs:
  password: {value: {get_resource: password}}
  name: {value: {get_attr: [net, name]}}
`;

const create = (name: string, template: string, more: object = {}) =>
  cloud.call('member', 'POST', '/stacks', { stack_name: name, template, ...more });
const own = async (name: string) =>
  new URL((await cloud.call('member', 'GET', `/stacks/${name}`)).location ?? '').pathname;
const resources = async (name: string) =>
  (await cloud.call('member', 'GET', `${await own(name)}/resources`)).body.resources;
const events = async (path: string): Promise<string[]> =>
  (await cloud.call('member', 'GET', `${path}/events`)).body.events.map(
    // biome-ignore lint/suspicious/noExplicitAny: a parsed answer
    (event: any) => `${event.resource_name} ${event.resource_status}`,
  );

describe('a stack', () => {
  test('is created in dependency order, updated in place, and deleted without leftovers', async () => {
    const created = await create('web', web);
    expect([created.status, created.body.stack.links[0].href]).toEqual([201, created.location]);
    const stack = await cloud.settled('web');
    expect(stack).toMatchObject({
      stack_status: 'CREATE_COMPLETE',
      description: 'a web server',
      disable_rollback: true,
      parameters: { secret: '******', flavor: 'small', 'OS::stack_name': 'web' },
    });
    const [password, name] = stack.outputs;
    expect([password.output_value.length, name.output_value]).toEqual([20, 'inside']);
    const path = await own('web');
    const order = (await events(path)).filter((one) => one.endsWith('CREATE_COMPLETE'));
    const positions = ['net', 'subnet', 'port', 'server', 'web'].map((one) =>
      order.indexOf(`${one} CREATE_COMPLETE`),
    );
    expect(positions).toEqual([...positions].sort((one, another) => one - another));

    const before = cloud.services.changes.length;
    expect(
      (await cloud.call('member', 'PATCH', path, { parameters: { flavor: 'small' } })).status,
    ).toBe(202);
    expect((await cloud.settled('web')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.changes.slice(before)).toEqual([]);
    const renamed = web.replace('name: inside', 'name: within').replace('length: 20', 'length: 21');
    await cloud.call('member', 'PUT', path, { template: renamed });
    const updated = await cloud.settled('web');
    expect(updated.outputs.map((one: { output_value: string }) => one.output_value.length)).toEqual(
      [21, 6],
    );
    expect(cloud.services.changes.slice(before)).toEqual(['PUT /v2.0/networks/network-1']);

    const template = await cloud.call('member', 'GET', `${path}/template`);
    expect(template.body.resources.net.properties.name).toBe('within');
    expect((await cloud.call('member', 'DELETE', path)).status).toBe(204);
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/stacks/web')).status).toBe(404),
    );
    expect((await cloud.call('member', 'GET', path)).body.stack.stack_status).toBe(
      'DELETE_COMPLETE',
    );
    expect([...cloud.services.resources.keys()].filter((one) => /-\d+$/.test(one))).toEqual([]);
  });

  test('is refused when a nested stack has an invalid template or names another region', async () => {
    const within = (properties: object) =>
      create(
        'outer',
        `${head}resources: {in: {type: OS::Heat::Stack, properties: ${JSON.stringify(properties)}}}`,
      );
    const wrong = await within({ template: `${head}colour: red` });
    expect(wrong.body.error.message).toBe(
      'Failed validating stack template using Heat endpoint at region "RegionOne" due to "ERROR: The template section is invalid: colour"',
    );
    const other = await within({ template: head, context: { credential_secret_id: 'a' } });
    expect(other.body.error.message).toContain('Stacks in another cloud are not supported');
    const far = await within({ template: head, context: { region_name: 'Mars' } });
    expect([far.status, far.body.error.message]).toEqual([
      ...[400, expect.stringContaining('orchestration service in Mars region not found')],
    ]);
  });

  test('replaces a server and moves its port to the replacement', async () => {
    const withUserData = web.replace(
      'image: blank',
      'image: blank\n      key_name: mine\n      user_data: one',
    );
    // The first server ends in ERROR, as on a full host, and another is created.
    cloud.services.errors = 1;
    // A request that conflicts with a running task is retried.
    cloud.services.refuse('/servers', 409, 'Cannot do so while it is in task_state updating');
    await create('told', withUserData);
    const { id } = await cloud.settled('told');
    const server = async () =>
      (await resources('told')).find(
        (one: { resource_name: string }) => one.resource_name === 'server',
      ).physical_resource_id;
    const first = await server();
    expect(cloud.services.resources.get(`/servers/${first}`)).toMatchObject({ key_name: 'mine' });
    await cloud.call('member', 'PUT', `/stacks/told/${id}`, {
      template: withUserData.replace('user_data: one', 'user_data: two'),
    });
    expect((await cloud.settled('told')).stack_status).toBe('UPDATE_COMPLETE');
    expect(await server()).not.toBe(first);
    expect(cloud.services.resources.has(`/servers/${first}`)).toBe(false);
    expect((await cloud.call('member', 'DELETE', `/stacks/told/${id}`)).status).toBe(204);
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/stacks/told')).status).toBe(404),
    );
  });

  test('rolls back after a failure if rollback is enabled, and reports the cause', async () => {
    cloud.services.refuse('/servers', 403, 'Quota exceeded');
    await create('poor', web, { disable_rollback: false });
    const back = await cloud.settled('poor');
    expect(back.stack_status).toBe('ROLLBACK_COMPLETE');
    expect(back.stack_status_reason).toContain('resources.server: Forbidden: Quota exceeded');
    expect(await resources('poor')).toEqual([]);
    cloud.services.refuse('/servers', 403, 'Quota exceeded');
    await create('stays', web);
    const failed = await cloud.settled('stays');
    expect(failed.stack_status).toBe('CREATE_FAILED');
    expect(failed.stack_status_reason).toMatch(
      /^Resource CREATE failed: resources\.server: Forbidden/,
    );
    // The next update continues where the creation stopped.
    const before = cloud.services.changes.length;
    await cloud.call('member', 'PATCH', await own('stays'), {});
    expect((await cloud.settled('stays')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.changes.slice(before)).toEqual([
      expect.stringMatching(/^POST \/servers\//),
    ]);
  });

  test('keeps an existing resource when an update of it is invalid', async () => {
    const template = (value: string) =>
      `${head}resources:\n  text: {type: OS::Heat::Value, properties: {value: abc}}\n  net: {type: OS::Neutron::Net, properties: {name: ${value}}}\n`;
    await create('steady', template('one'));
    await cloud.settled('steady');
    const path = await own('steady');
    const before = cloud.services.changes.length;
    const wrong = '{str_split: [",", {get_attr: [text, value]}, 7]}';
    await cloud.call('member', 'PUT', path, { template: template(wrong) });
    const failed = await cloud.settled('steady');
    expect([failed.stack_status, failed.stack_status_reason]).toEqual([
      'UPDATE_FAILED',
      expect.stringContaining('resources.net'),
    ]);
    await cloud.call('member', 'PUT', path, { template: template('two') });
    expect((await cloud.settled('steady')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.changes.slice(before)).toEqual([
      expect.stringMatching(/^PUT .*networks/),
    ]);
  });

  test('resets removed properties, and moves a fixed IP to a replacement port', async () => {
    const template = (gateway: string, mac: string) =>
      `${head}resources:\n  net: {type: OS::Neutron::Net}\n  sub: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.0.0.0/24${gateway}}}\n  port: {type: OS::Neutron::Port, properties: {network: {get_resource: net}, mac_address: "${mac}", fixed_ips: [{ip_address: 10.0.0.9}]}}\n`;
    await create('less', template(', gateway_ip: 10.0.0.7', '02:00:00:00:00:01'));
    await cloud.settled('less');
    const physical = async (name: string) =>
      (await resources('less')).find((one: { resource_name: string }) => one.resource_name === name)
        .physical_resource_id;
    const before = cloud.services.changes.length;
    const former = await physical('port');
    await cloud.call('member', 'PUT', await own('less'), {
      template: template('', '02:00:00:00:00:02'),
    });
    expect((await cloud.settled('less')).stack_status).toBe('UPDATE_COMPLETE');
    expect(
      cloud.services.resources.get(`/v2.0/subnets/${await physical('sub')}`)?.gateway_ip,
    ).toBeNull();
    const changes = cloud.services.changes.slice(before).filter((one) => one.includes('ports'));
    expect(changes).toEqual([
      `PUT /v2.0/ports/${former}`,
      `POST /v2.0/ports/${await physical('port')}`,
      `DELETE /v2.0/ports/${former}`,
    ]);
  });

  test('replaces a subnet, whose ports get addresses of the new one', async () => {
    const template = (cidr: string) =>
      `${head}resources:\n  net: {type: OS::Neutron::Net}\n  sub: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: ${cidr}}}\n  port: {type: OS::Neutron::Port, properties: {network: {get_resource: net}}}\n`;
    await create('moves', template('10.0.0.0/24'));
    await cloud.settled('moves');
    const physical = async (name: string) =>
      (await resources('moves')).find(
        (one: { resource_name: string }) => one.resource_name === name,
      ).physical_resource_id;
    const [port, former] = [`/v2.0/ports/${await physical('port')}`, await physical('sub')];
    await cloud.services.call({
      token: '',
      service: 'network',
      method: 'PUT',
      path: port,
      headers: {},
      body: { port: { fixed_ips: [{ subnet_id: former, ip_address: '10.0.0.5' }] } },
    });
    await cloud.call('member', 'PUT', await own('moves'), { template: template('10.1.0.0/24') });
    expect((await cloud.settled('moves')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.resources.get(port)?.fixed_ips).toEqual([
      { subnet_id: await physical('sub') },
    ]);
    expect(cloud.services.resources.has(`/v2.0/subnets/${former}`)).toBe(false);
  });

  test('obeys the restricted_actions of its environment', async () => {
    const template = (size: number) =>
      `${head}resources: {net: {type: OS::Neutron::Net, properties: {name: n${size}}}, pass: {type: OS::Heat::RandomString, properties: {length: ${size}}}}`;
    const restricted = (action: string) => ({
      resource_registry: { resources: { 'p*': { restricted_actions: action } } },
    });
    await create('safe', template(8));
    await cloud.settled('safe');
    const path = await own('safe');
    const id = async () =>
      (await resources('safe')).find(
        (one: { resource_name: string }) => one.resource_name === 'pass',
      ).physical_resource_id;
    const before = await id();
    const change = (action: string) =>
      cloud.call('member', 'PUT', path, { template: template(9), environment: restricted(action) });
    await change('replace');
    expect((await cloud.settled('safe')).stack_status_reason).toContain(
      'resources.pass: replace is restricted for resource.',
    );
    expect(await id()).toBe(before);
    await change('update');
    expect((await cloud.settled('safe')).stack_status).toBe('UPDATE_COMPLETE');
    expect(await id()).not.toBe(before);
  });

  test('stops at the hooks of its environment until they are cleared', async () => {
    const template = (size: number) =>
      `${head}resources: {pass: {type: OS::Heat::RandomString, properties: {length: ${size}}}, after: {type: OS::Heat::Value, depends_on: pass, properties: {value: 1}}}`;
    const hooked = (hooks: string | string[]) => ({
      environment: { resource_registry: { resources: { 'p*': { hooks } } } },
    });
    const odd = await create('hooked', template(8), hooked('pre-party'));
    expect(odd.body.error.message).toContain('Invalid hook type "pre-party"');
    const events = async () =>
      (await cloud.call('member', 'GET', `${await own('hooked')}/events`)).body.events.map(
        (event: { resource_status_reason: string }) => event.resource_status_reason,
      );
    const clear = async (hook: string) => {
      const action = hook.slice(hook.indexOf('-') + 1).toUpperCase();
      const paused = `${action} paused until Hook ${hook} is cleared`;
      const cleared = `Hook ${hook} is cleared`;
      const isPaused = async () => {
        const all = await events();
        return all.lastIndexOf(paused) > all.lastIndexOf(cleared);
      };
      await until(async () => expect(await isPaused()).toBe(true));
      const path = `${await own('hooked')}/resources/pass/signal`;
      expect((await cloud.call('member', 'POST', path, { unset_hook: 'post-delete' })).status).toBe(
        400,
      );
      expect((await cloud.call('member', 'POST', path, { unset_hook: hook })).status).toBe(200);
      expect(await events()).toContain(cleared);
    };
    await create('hooked', template(8), hooked(['pre-create', 'post-create']));
    await until(async () =>
      expect(await events()).toContain('CREATE paused until Hook pre-create is cleared'),
    );
    // A resource cannot be marked during a change, because its dependents have its id.
    const marked = await cloud.call('member', 'PATCH', `${await own('hooked')}/resources/pass`, {
      mark_unhealthy: true,
    });
    expect(marked.body.error.message).toContain('already has an action (CREATE) in progress');
    await clear('pre-create');
    await clear('post-create');
    expect((await cloud.settled('hooked')).stack_status).toBe('CREATE_COMPLETE');
    const path = await own('hooked');
    // A pre-update hook also pauses an unchanged resource, which then keeps its status.
    await cloud.call('member', 'PUT', path, { template: template(8), ...hooked('pre-update') });
    const status = async () =>
      (await cloud.call('member', 'GET', `${path}/resources/pass`)).body.resource.resource_status;
    await until(async () =>
      expect(await events()).toContain('UPDATE paused until Hook pre-update is cleared'),
    );
    expect(await status()).toBe('CREATE_COMPLETE');
    await clear('pre-update');
    expect((await cloud.settled('hooked')).stack_status).toBe('UPDATE_COMPLETE');
    expect(await status()).toBe('CREATE_COMPLETE');
    const next = { template: template(9), ...hooked(['pre-update', 'pre-delete']) };
    await cloud.call('member', 'PUT', path, next);
    await clear('pre-update');
    await clear('pre-delete');
    expect((await cloud.settled('hooked')).stack_status).toBe('UPDATE_COMPLETE');
  });

  test('reads an external resource, and never changes or deletes it', async () => {
    const before = cloud.services.changes.length;
    await create(
      'looks',
      `${head}resources: {net: {type: OS::Neutron::Net, external_id: public}}\noutputs: {name: {value: {get_attr: [net, name]}}}\n`,
    );
    expect((await cloud.settled('looks')).outputs[0].output_value).toBe('public');
    // A managed resource cannot become an external one, because it would be deleted.
    await cloud.call('member', 'PUT', await own('looks'), {
      template: `${head}resources: {net: {type: OS::Neutron::Net}}`,
    });
    expect((await cloud.settled('looks')).stack_status_reason).toContain('external_id of net');
    await cloud.call('member', 'PUT', await own('looks'), {
      template: `${head}resources: {net: {type: OS::Neutron::Net, external_id: public}}`,
    });
    expect((await cloud.settled('looks')).stack_status).toBe('UPDATE_COMPLETE');
    await cloud.call('member', 'DELETE', await own('looks'));
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/stacks/looks')).status).toBe(404),
    );
    expect(cloud.services.changes.slice(before)).toEqual([]);
  });

  test('has nested stacks for groups and for templates in the resource registry', async () => {
    const group = `${head}
resources:
  all:
    type: OS::Heat::ResourceGroup
    properties: {count: 3, resource_def: {type: My::Net, properties: {name: "n%index%"}}}
outputs:
  refs: {value: {get_attr: [all, refs_map]}}
  names: {value: {get_attr: [all, name]}}
`;
    const inner = `${head}
parameters: {name: {type: string}}
resources: {net: {type: OS::Neutron::Net, properties: {name: {get_param: name}}}}
outputs: {name: {value: {get_attr: [net, name]}}}
`;
    const more = {
      environment: { resource_registry: { 'My::Net': 'file:///net.yaml' } },
      files: { 'file:///net.yaml': inner },
    };
    expect((await create('many', group, more)).status).toBe(201);
    const created = await cloud.settled('many');
    expect(created).toMatchObject({ stack_status: 'CREATE_COMPLETE' });
    const value = (stack: typeof created, key: string) =>
      stack.outputs.find((one: { output_key: string }) => one.output_key === key).output_value;
    expect([value(created, 'names'), Object.keys(value(created, 'refs'))]).toEqual([
      ['n0', 'n1', 'n2'],
      ['0', '1', '2'],
    ]);
    const path = await own('many');
    const named = await cloud.call('member', 'GET', '/stacks?name~=MAN');
    expect(named.body.stacks).toMatchObject([{ stack_name: 'many' }]);
    const all = await cloud.call('member', 'GET', `${path}/resources?nested_depth=3`);
    expect(all.body.resources.length).toBe(1 + 3 + 3);
    // Only the nested template's file has changed.
    const files = { 'file:///net.yaml': inner.replace('{get_param: name}', 'other') };
    await cloud.call('member', 'PUT', path, { template: group, ...more, files });
    expect(value(await cloud.settled('many'), 'names')).toEqual(['other', 'other', 'other']);
    await cloud.call('member', 'PUT', path, {
      template: group.replace('count: 3', 'count: 1'),
      ...more,
    });
    expect(value(await cloud.settled('many'), 'names')).toEqual(['n0']);
    await cloud.call('member', 'DELETE', path);
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/stacks/many')).status).toBe(404),
    );
    expect(
      (await cloud.call('member', 'GET', '/stacks?show_nested=true')).body.stacks.filter(
        (one: { parent: string | null }) => one.parent,
      ),
    ).toEqual([]);
  });

  test("waits for signals, and accepts them only with the handle's token", async () => {
    const waits = `${head}
resources:
  handle: {type: OS::Heat::WaitConditionHandle}
  ready: {type: OS::Heat::WaitCondition, properties: {handle: {get_resource: handle}, count: 2, timeout: 60}}
  after: {type: OS::Heat::Value, depends_on: ready, properties: {value: 1}}
outputs:
  token: {value: {get_attr: [handle, token]}}
  curl: {value: {get_attr: [handle, curl_cli]}}
  data: {value: {get_attr: [ready, data]}}
`;
    await create('waits', waits);
    const states = async () =>
      (await resources('waits')).map((one: Record<string, string>) => one.resource_status);
    const [done, begun, waiting] = ['CREATE_COMPLETE', 'CREATE_IN_PROGRESS', 'INIT_COMPLETE'];
    await until(async () => expect(await states()).toEqual([done, begun, waiting]));
    const show = async (name: string) =>
      (await cloud.call('member', 'GET', `${await own('waits')}/resources/${name}`)).body.resource;
    expect([(await show('after')).resource_status, (await show('ready')).required_by]).toEqual([
      ...[waiting, ['after']],
    ]);
    const { resources: explained } = await cloud.operators.explain('waits');
    expect(explained).toMatchObject([
      { resource: 'ready', state: 'under way', reason: 'CREATE' },
      { resource: 'after', state: 'waits', waitsFor: ['ready'] },
    ]);
    const path = await own('waits');
    const output = async (key: string): Promise<string> =>
      (await cloud.call('member', 'GET', `${path}/outputs/${key}`)).body.output.output_value;
    const token = await output('token');
    const send = (who: string, id: string) =>
      cloud.call(who, 'POST', `${path}/resources/handle/signal`, {
        status: 'SUCCESS',
        id,
        data: `d${id}`,
      });
    expect((await send('reader', '1')).status).toBe(403);
    expect((await send(`${token}x`, '1')).status).toBe(401);
    expect((await cloud.call(token, 'GET', path)).status).toBe(403);
    const odd = await cloud.call(token, 'POST', `${path}/resources/handle/signal`, { odd: 1 });
    expect([odd.status, odd.body.error.message]).toEqual([400, 'Metadata format invalid']);
    expect((await send(token, '1')).status).toBe(200);
    // Guests reach only the metadata address, where the signal's name is the token.
    const [, name = ''] = /\/openstack\/latest\/signals\/(\S+)$/.exec(await output('curl')) ?? [];
    const guest = { serverId: 's', projectId: 'p' };
    const signalAs = (signalName: string, body = '') =>
      cloud.takeSignal({ ...guest, name: signalName, body });
    expect([await signalAs('ready'), await signalAs('signal.ready')]).toEqual([false, false]);
    await expect(signalAs(`${name}x`)).rejects.toMatchObject({ kind: 'denied' });
    await expect(signalAs(name, 'SUCCESS')).rejects.toMatchObject({ kind: 'invalid' });
    await expect(signalAs(name, '{"colour": "red"}')).rejects.toMatchObject({ kind: 'invalid' });
    expect(await signalAs(name, '{"id": "2", "data": "d2"}')).toBe(true);
    const stack = await cloud.settled('waits');
    expect(stack.stack_status).toBe('CREATE_COMPLETE');
    const data = stack.outputs.find((one: { output_key: string }) => one.output_key === 'data');
    expect(data.output_value).toBe('{"1": "d1", "2": "d2"}');
  });

  test('can be abandoned, and adopted with all its resources', async () => {
    const template = `${head}resources: {net: {type: OS::Neutron::Net}, pass: {type: OS::Heat::RandomString}}\noutputs: {pass: {value: {get_resource: pass}}}\n`;
    cloud.services.stored = template;
    const url = { template_url: 'swift://templates/web.yaml' };
    await cloud.call('member', 'POST', '/stacks', { stack_name: 'left', ...url });
    const created = await cloud.settled('left');
    const data = (await cloud.call('member', 'DELETE', `${await own('left')}/abandon`)).body;
    const before = cloud.services.changes.length;
    const { net: _, ...others } = data.resources;
    const adopt = (from: object) =>
      cloud.call('member', 'POST', '/stacks', {
        stack_name: 'found',
        adopt_stack_data: JSON.stringify(from),
      });
    expect((await adopt({ ...data, resources: others })).body.error.message).toBe(
      'resources.net: Resource ID was not provided.',
    );
    expect((await adopt(data)).status).toBe(201);
    const adopted = await cloud.settled('found');
    expect([adopted.stack_status, adopted.outputs]).toEqual(['ADOPT_COMPLETE', created.outputs]);
    await cloud.call('member', 'PATCH', await own('found'), {});
    expect((await cloud.settled('found')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.changes.slice(before)).toEqual([]);
    await cloud.call('member', 'DELETE', await own('found'));
    await until(async () => expect(await cloud.services.changes.slice(before)).toHaveLength(1));
    const elsewhere = { stack_name: 'far', template_url: 'http://templates.example/web.yaml' };
    expect((await cloud.call('member', 'POST', '/stacks', elsewhere)).status).toBe(400);
  });

  test('includes nested stacks in snapshots and in adoption', async () => {
    const within = JSON.stringify(
      `${head}resources: {disk: {type: OS::Cinder::Volume, properties: {size: 2}}}`,
    );
    const template = `${head}
resources:
  all: {type: OS::Heat::ResourceGroup, properties: {count: 2, resource_def: {type: OS::Cinder::Volume, properties: {size: 1}}}}
  deep: {type: OS::Heat::ResourceGroup, properties: {count: 1, resource_def: {type: OS::Heat::Stack, properties: {template: ${within}}}}}
outputs: {refs: {value: {get_attr: [all, refs]}}}
`;
    const { resources } = cloud.services;
    const volumes = () => [...resources].filter(([path]) => /^\/volumes\/.*-\d+$/.test(path));
    const others = volumes().length;
    await create('nest', template);
    await cloud.settled('nest');
    const path = await own('nest');
    const all = async () =>
      (await cloud.call('member', 'GET', `${path}/resources?nested_depth=5`)).body.resources;
    await cloud.call('member', 'POST', `${path}/actions`, { check: null });
    expect((await cloud.settled('nest')).stack_status).toBe('CHECK_COMPLETE');
    expect((await all()).map((one: { resource_status: string }) => one.resource_status)).toEqual(
      Array(6).fill('CHECK_COMPLETE'),
    );
    const { id } = (await cloud.call('member', 'POST', `${path}/snapshots`)).body;
    await cloud.settled('nest');
    const { snapshot } = (await cloud.call('member', 'GET', `${path}/snapshots/${id}`)).body;
    const saved = Object.entries(snapshot.data.resources).map(([name, one]) => [
      name,
      (one as { resource_data: { backup_id: string } }).resource_data.backup_id,
    ]);
    expect(saved.map(([name]) => name).sort()).toEqual(['all/0', 'all/1', 'deep/0/disk']);
    for (const _ of ['once', 'and again']) {
      const before = volumes().map(([location]) => location);
      await cloud.call('member', 'POST', `${path}/snapshots/${id}/restore`);
      expect((await cloud.settled('nest')).stack_status).toBe('RESTORE_COMPLETE');
      const now = volumes().filter(([location]) => !before.includes(location));
      expect(now.map(([, volume]) => volume.backup_id).sort()).toEqual(
        saved.map(([, backup]) => backup).sort(),
      );
      expect(volumes()).toHaveLength(others + 3);
    }
    await cloud.call('member', 'DELETE', `${path}/snapshots/${id}`);
    for (const [, backup] of saved) expect(resources.has(`/backups/${backup}`)).toBe(false);

    const outputs = (await cloud.settled('nest')).outputs;
    const changes = cloud.services.changes.length;
    const data = (await cloud.call('member', 'DELETE', `${path}/abandon`)).body;
    const adopted = await cloud.call('member', 'POST', '/stacks', {
      stack_name: 'nested',
      adopt_stack_data: JSON.stringify(data),
    });
    expect(adopted.status).toBe(201);
    const found = await cloud.settled('nested');
    expect([found.stack_status_reason, found.outputs]).toEqual([
      ...['Stack ADOPT completed successfully', outputs],
    ]);
    await cloud.call('member', 'PATCH', await own('nested'), {});
    expect((await cloud.settled('nested')).stack_status).toBe('UPDATE_COMPLETE');
    expect(cloud.services.changes.slice(changes)).toEqual([]);
    await cloud.call('member', 'DELETE', await own('nested'));
    await until(() => expect(volumes().length).toBe(others));
  });

  test('previews the changes of an update', async () => {
    await create('planned', web);
    await cloud.settled('planned');
    const path = await own('planned');
    const template = web
      .replace('flavor: {get_param: flavor}', 'flavor: large')
      .replace('cidr: 10.0.0.0/24', 'cidr: 10.1.0.0/24')
      .replace(/ {2}password: .*\n/, '')
      .replace(/ {2}password: .*\n/, '');
    const { body } = await cloud.call('member', 'PUT', `${path}/preview`, { template });
    const names = Object.entries(body.resource_changes).map(([effect, all]) => [
      effect,
      (all as { resource_name: string }[]).map((one) => one.resource_name),
    ]);
    expect(Object.fromEntries(names)).toEqual({
      unchanged: ['net', 'port'],
      updated: ['server'],
      replaced: ['subnet'],
      added: [],
      deleted: ['password'],
    });
    expect(body.resource_changes.replaced[0]).toMatchObject({
      reason: null,
      property_changes: [
        { property: 'cidr', before: '10.0.0.0/24', after: '10.1.0.0/24', replaces: true },
      ],
    });
    const secret = web
      .replace('name: inside', 'name: {get_param: secret}')
      .replace('flavor: {get_param: flavor}', 'flavor: large');
    const plan = await cloud.operators.plan('planned', { template: secret });
    expect(plan.filter(({ effect }) => effect !== 'none')).toMatchObject([
      {
        name: 'net',
        effect: 'update',
        changes: [{ property: 'name', before: 'inside', after: '******', replaces: false }],
      },
      {
        name: 'server',
        effect: 'update',
        changes: [{ property: 'flavor', before: 'small', after: 'large' }],
      },
    ]);
  });
});

describe('the API', () => {
  test("returns Heat's error types and messages", async () => {
    const refused = async (body: object) => {
      const answer = await cloud.call('member', 'POST', '/stacks', body);
      return [answer.status, answer.body.error.type, answer.body.error.message];
    };
    expect(
      await refused({ stack_name: 'a', template: `${head}resources: {a: {type: No::Such}}` }),
    ).toEqual([
      ...[
        400,
        'StackValidationFailed',
        'resources.a: The Resource Type (No::Such) could not be found. (line 2)',
      ],
    ]);
    const odd = `${head}resources:\n  a:\n    type: OS::Neutron::Net\n    properties: {nam: x}\n`;
    expect((await refused({ stack_name: 'a', template: odd }))[2]).toBe(
      'resources.a.properties: Unknown Property nam (line 5)',
    );
    const flavor = web.replace('default: small', 'default: huge');
    expect((await refused({ stack_name: 'a', template: flavor }))[2]).toContain(
      'resources.server.properties.flavor: The Flavor (huge)',
    );
    expect((await refused({ stack_name: 'a b', template: web }))[0]).toBe(400);
    expect((await refused({ stack_name: 'a', template: head, parameters: { x: 1 } }))[1]).toBe(
      'UnknownUserParameter',
    );
    await create('twice', head);
    expect(await refused({ stack_name: 'twice', template: head })).toEqual([
      409,
      'StackExists',
      'The Stack (twice) already exists.',
    ]);
  });

  test('isolates projects, and refuses changes by readers', async () => {
    await create('mine', head);
    const path = await own('mine');
    expect((await cloud.call('stranger', 'GET', path)).status).toBe(403);
    expect(
      (await cloud.call('stranger', 'GET', path.replaceAll('p'.repeat(32), 'q'.repeat(32)))).status,
    ).toBe(404);
    expect((await cloud.call('reader', 'GET', path)).status).toBe(200);
    expect((await cloud.call('reader', 'DELETE', path)).status).toBe(403);
    expect((await cloud.call('nobody', 'GET', path)).status).toBe(401);
  });

  test('lists resource types, template versions and functions', async () => {
    const types = await cloud.call('member', 'GET', '/resource_types');
    expect(types.body.resource_types).toContain('OS::Nova::Server');
    const schema = await cloud.call('member', 'GET', '/resource_types/OS::Neutron::Net');
    expect(schema.body.properties.name).toMatchObject({ type: 'string', update_allowed: true });
    const template = (
      await cloud.call('member', 'GET', '/resource_types/OS::Neutron::Net/template')
    ).body;
    expect(
      (await cloud.call('member', 'POST', '/validate', { template })).body.Parameters.name.Type,
    ).toBe('String');
    const sized = (preset: number) =>
      `${head}parameters: {size: {type: number, default: ${preset}}}\n`;
    const nested = await cloud.call('member', 'POST', '/validate?show_nested=True', {
      template: `${sized(5)}resources: {within: {type: inner.yaml, properties: {size: {get_param: size}}}}`,
      files: { 'inner.yaml': sized(10) },
    });
    expect(nested.body.NestedParameters.within.Parameters.size).toMatchObject({
      Default: 10,
      Value: 5,
    });
    const path = '/template_versions/heat_template_version.2015-04-30/functions';
    const functions = (await cloud.call('member', 'GET', path)).body.template_functions;
    expect(functions.map((one: { functions: string }) => one.functions)).toEqual([
      ...['digest', 'get_attr', 'get_file', 'get_param', 'get_resource'],
      ...['list_join', 'repeat', 'resource_facade', 'str_replace'],
    ]);
  });
});
