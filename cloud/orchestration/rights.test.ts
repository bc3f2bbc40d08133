/** Stack content runs with its author's roles, regardless of who changes the stack. */
// @slow

import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import type { ServiceCall } from './core.ts';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';
import { get, hot, type Json, of, StackDriver } from './testing/stack-driver.ts';

let cloud: StackCloud;
const calls: ServiceCall[] = [];
beforeAll(async () => {
  cloud = await startStackCloud('sqlite', (call) => calls.push(call));
});
afterAll(() => cloud.close());
afterEach(() => cloud.services.delegations.ended.clear());

let count = 0;
/** One stack, which `by(user)` drives as that user. */
function newStack() {
  let user = '';
  const driver = new StackDriver(
    async (method, path, body) => {
      const answer = await cloud.call(user, method, path, body);
      expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
      return answer.body;
    },
    `stack-${++count}`,
    cloud.ended,
  );
  return (name: string) => {
    user = name;
    return driver;
  };
}

async function tokensOf(work: () => Promise<unknown>): Promise<string[]> {
  calls.length = 0;
  await work();
  return [...new Set(calls.map(({ token }) => token))];
}

const net = (name: string) => of('Neutron::Net', { name });
const scaling = (name = 'web'): Json => ({
  net: net(name),
  group: of('Heat::AutoScalingGroup', { min_size: 0, max_size: 9, resource: net('member') }),
  grow: of('Heat::ScalingPolicy', {
    adjustment_type: 'change_in_capacity',
    scaling_adjustment: 1,
    auto_scaling_group_id: get('group'),
  }),
});

/** The tokens with which a signal creates a member of the group. */
const scalesBy = (stack: StackDriver) =>
  tokensOf(async () => {
    await stack.request('POST', '/resources/grow/signal', {});
    await until(async () => expect(await calls.some(({ method }) => method === 'POST')).toBe(true));
  });

async function snapshot(stack: StackDriver): Promise<string> {
  const { id } = await stack.request('POST', '/snapshots', {});
  await stack.status();
  return id;
}

async function changed(stack: StackDriver, ...request: Parameters<StackDriver['request']>) {
  await stack.request(...request);
  expect(await stack.status()).toMatch(/_COMPLETE$/);
}

describe("an administrator's roles, for a member's stack", () => {
  const touches: Readonly<Record<string, (stack: StackDriver) => Promise<unknown>>> = {
    'a check': (stack) => stack.act('check'),
    'suspending and resuming': async (stack) => [
      await stack.act('suspend'),
      await stack.act('resume'),
    ],
    'a snapshot and its restore': async (stack) =>
      changed(stack, 'POST', `/snapshots/${await snapshot(stack)}/restore`),
    'a PATCH of tags': (stack) => changed(stack, 'PATCH', '', { tags: 'seen', converge: true }),
    'a PATCH of the template, which keeps the environment': (stack) =>
      changed(stack, 'PATCH', '', { template: hot(scaling('other')) }),
  };
  const environment = { resource_registry: { 'My::Net': 'OS::Neutron::Net' } };

  test.each(Object.entries(touches))('are not gained through %s', async (_, touch) => {
    const by = newStack();
    await by('member').create(scaling(), { environment });
    expect((await tokensOf(() => touch(by('admin')))).filter((one) => one !== 'member')).toEqual(
      [],
    );
    expect(await scalesBy(by('member'))).toEqual(['member']);
  });

  test('are not gained through an update that is rolled back', async () => {
    const by = newStack();
    await by('member').create(scaling());
    expect(await by('admin').rollBack(scaling('other'))).toBe('ROLLBACK_COMPLETE');
    expect(await scalesBy(by('member'))).toEqual(['member']);
  });

  test('are not gained through an update that fails before it reaches the group, or in it', async () => {
    const bad = of('Heat::TestResource', { fail: true });
    const group = of('Heat::AutoScalingGroup', { min_size: 1, max_size: 9, resource: bad });
    for (const more of [{ bad, group: { ...group, depends_on: 'bad' } }, { group }]) {
      const by = newStack();
      await by('member').create(scaling());
      expect(await by('admin').update({ ...scaling(), ...more })).toMatch(/^UPDATE_FAILED/);
      expect(await scalesBy(by('member'))).toEqual(['member']);
    }
  });

  test('are not gained through a rolling update, whose first batches keep former definitions', async () => {
    const group = (name: string) => ({
      group: of(
        'Heat::ResourceGroup',
        { count: 2, resource_def: net(name) },
        { update_policy: { rolling_update: { max_batch_size: 1 } } },
      ),
    });
    const by = newStack();
    await by('member').create(group('old'));
    expect(await tokensOf(() => by('admin').update(group('new')))).toEqual(['member', 'admin']);
  });

  test('are not gained through a deletion, or an update that removes resources', async () => {
    const by = newStack();
    await by('member').create({ one: net('one'), ...scaling() });
    expect(await tokensOf(() => by('admin').update({}))).toEqual(['member']);
    await by('member').update(scaling());
    expect(await tokensOf(() => by('admin').remove())).toEqual(['member']);
  });

  test('are not gained after the author has left, and the stack can still be deleted', async () => {
    const by = newStack();
    await by('member').create(scaling());
    cloud.services.delegations.ended.add('member');
    expect(await tokensOf(() => by('admin').act('check'))).toEqual(['admin as member']);
    await changed(by('admin'), 'PATCH', '', {});
    await changed(by('admin'), 'PATCH', '', {});
    expect(await scalesBy(by('admin'))).toEqual(['admin as member']);
    expect(await tokensOf(() => by('admin').remove())).toEqual(['admin as member']);
    expect(await by('admin').status()).toBe('DELETE_COMPLETE');
  });
});

describe("an administrator's own content", () => {
  test("keeps its roles after a member's check, and gives none to a member's request", async () => {
    const by = newStack();
    await by('admin').create(scaling());
    expect(await tokensOf(() => by('member').act('check'))).toEqual(['admin as member']);
    expect(await scalesBy(by('member'))).toEqual(['admin']);
    await changed(by('member'), 'PATCH', '', {});
    expect(await scalesBy(by('member'))).toEqual(['member']);
    expect(await tokensOf(() => by('member').remove())).not.toContain('admin');
  });

  test.each(['PUT', 'PATCH'] as const)("replaces a stack's whole content by %s", async (method) => {
    const by = newStack();
    await by('member').create(scaling());
    await changed(by('admin'), method, '', { template: hot(scaling()) });
    expect(await scalesBy(by('member'))).toEqual(['admin']);
  });
});

describe("another project's resources", () => {
  const port = '01234567-89ab-4def-8123-456789abcdef';
  const foreign = (path: string, more: Json = {}) =>
    cloud.services.resources.set(path, {
      id: path.replace(/.*\//, ''),
      tenant_id: 'theirs',
      ...more,
    });
  const adopting = (resources: Json, known: Json) => ({
    adopt_stack_data: JSON.stringify({ template: hot(resources), resources: known }),
  });
  const changes = () => calls.filter(({ method }) => method !== 'GET');

  test.each(['member', 'admin'])('are not adopted by %s, nor deleted afterwards', async (user) => {
    foreign('/v2.0/networks/hers');
    const by = newStack();
    const resources = { net: net('mine') };
    calls.length = 0;
    const data = adopting(resources, { net: { resource_id: 'hers' } });
    expect(await by(user).create(resources, data)).toMatch(/^ADOPT_FAILED/);
    expect(await by(user).ids()).toEqual({ net: '' });
    expect(await by('admin').remove()).toBe('DELETE_COMPLETE');
    expect(changes()).toEqual([]);
  });

  test("are not reached through an adopted resource's properties or id", async () => {
    foreign(`/v2.0/floatingips/${port}`);
    const resources = {
      link: of('Neutron::FloatingIPAssociation', { floatingip_id: port, port_id: 'own' }),
    };
    cloud.services.resources.set('/v2.0/ports/own', { id: 'own' });
    const by = newStack();
    await by('admin').create(resources, adopting(resources, { link: { resource_id: 'link' } }));
    calls.length = 0;
    await by('admin').remove();
    expect(changes()).toEqual([]);
    const data = adopting({ net: net('n') }, { net: { resource_id: '../routers/hers' } });
    expect(await newStack()('admin').create({ net: net('n') }, data)).toMatch(/invalid id/);
  });

  test('are not suspended as an external_id', async () => {
    foreign('/servers/hers', { status: 'ACTIVE', 'OS-EXT-STS:task_state': null });
    const by = newStack();
    await by('admin').create({ server: of('Nova::Server', {}, { external_id: 'hers' }) });
    calls.length = 0;
    for (const action of ['suspend', 'resume'])
      expect(await by('admin').act(action)).toMatch(/_COMPLETE$/);
    await snapshot(by('admin'));
    expect(changes()).toEqual([]);
  });

  test('are not overwritten through an adopted software config', async () => {
    const configs = `/v1/${'q'.repeat(32)}/software_configs`;
    const { id } = (await cloud.call('stranger', 'POST', configs, { config: 'hers' })).body
      .software_config;
    const component = (config: string) => ({
      config: of('Heat::SoftwareComponent', { configs: [{ config, tool: 'script' }] }),
    });
    const by = newStack();
    await by('member').create(
      component('a'),
      adopting(component('a'), { config: { resource_id: id } }),
    );
    await by('member').update(component('b'));
    await by('member').remove();
    const { body } = await cloud.call('stranger', 'GET', `${configs}/${id}`);
    expect(body.software_config.config).toBe('hers');
  });
});
