/**
 * Updates, rollbacks and cleanups keep data, in nested stacks and groups too. The cases that need
 * real services are in `test/conformance/stack-data.test.ts`.
 */
// @slow

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';
import {
  failing,
  get,
  hot,
  type Json,
  of,
  type Parsed,
  StackDriver,
} from './testing/stack-driver.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const stackNamed = (name: string) =>
  new StackDriver(
    async (method, path, body) => {
      const answer = await cloud.call('member', method, path, body);
      if (answer.status >= 400) throw new Error(answer.body.error.message);
      return answer.body;
    },
    name,
    cloud.ended,
  );

const exists = (id: string) =>
  [...cloud.services.resources.keys()].some((path) => path.endsWith(`/${id.split('/').at(-1)}`));
const isRetired = (id: string) => cloud.services.retired.some((path) => path.endsWith(`/${id}`));
const lossesIn = (plan: readonly Parsed[]): string[] =>
  plan
    .flatMap((one) => one.data_loss)
    .map((one) => `${one.resource} ${one.restorable_seconds}${one.certain ? '' : '?'}`)
    .sort();

/** A change of `zone` replaces the volume. */
const volume = (zone: string) => of('Cinder::Volume', { size: 1, availability_zone: zone });
const secret = (payload: string) => of('Barbican::Secret', { payload });
const nested = (resources: Json) => of('Heat::Stack', { template: JSON.stringify(hot(resources)) });
const scaling = (size: number, resource: Json, more: Json = {}) =>
  of('Heat::AutoScalingGroup', {
    min_size: 0,
    max_size: 5,
    desired_capacity: size,
    resource,
    ...more,
  });

const mixed = (version: string): Json => ({
  disk: volume(version),
  word: of('Heat::RandomString', { salt: version }),
  outer: nested({ inner: nested({ key: secret(version) }) }),
  group: of('Heat::ResourceGroup', {
    count: 2,
    resource_def: volume(version),
    removal_policies: version === 'a' ? [] : [{ resource_list: ['0'] }],
  }),
  auto: scaling(2, secret(version), { rolling_updates: { min_in_service: 2 } }),
  shrinks: scaling(version === 'a' ? 2 : 1, secret('same')),
});
const holders = ['disk', 'inner/key', 'group/0', 'group/1', 'auto/0', 'auto/1', 'shrinks/0'];

test.concurrent('a rollback restores every original resource, and a successful update retires them', async () => {
  const stack = stackNamed('rolled');
  await stack.create(mixed('a'));
  const first = await stack.ids();
  expect(await stack.rollBack(mixed('b'))).toBe('ROLLBACK_COMPLETE');
  expect(await stack.ids()).toEqual(first);
  expect(holders.filter((name) => !exists(first[name]))).toEqual([]);

  expect(lossesIn(await stack.plan(mixed('a')))).toEqual([]);
  expect(lossesIn(await stack.plan(mixed('b')))).toEqual([
    ...['auto/0 0', 'auto/1 0', 'disk 86400', 'group/0 86400', 'group/1 86400'],
    ...['outer/inner/key 0', 'shrinks/0 0', 'word 0'],
  ]);
  expect(await stack.update(mixed('b'))).toBe('UPDATE_COMPLETE');
  expect(holders.filter((name) => exists(first[name]))).toEqual([]);
  expect(holders.filter((name) => isRetired(first[name]))).toEqual(['disk', 'group/0', 'group/1']);
  const { disk } = await stack.ids();
  expect([await stack.remove(), exists(disk), isRetired(disk)]).toEqual([
    ...['DELETE_COMPLETE', false, false],
  ]);
});

test.concurrent('an update after a failed one reuses the original resources, even after a check', async () => {
  const template = (version: string) => {
    const { group: _, ...others } = mixed(version);
    return others;
  };
  const stack = stackNamed('second');
  await stack.create(template('a'));
  const first = await stack.ids();
  const broken = { ...failing(template('b')), never: of('Heat::None', {}, { depends_on: 'bad' }) };
  expect(await stack.update(broken)).toMatch(/^UPDATE_FAILED/);
  const { disk: replacement } = await stack.ids();
  expect(await stack.act('check')).toBe('CHECK_COMPLETE');
  // Continuing loses the originals, and reverting loses their replacements.
  const lost = async (version: string) =>
    (await stack.plan(template(version)))
      .flatMap((one) => one.data_loss)
      .map((one) => one.physical_resource_id);
  expect(await lost('b')).toEqual(expect.arrayContaining([first.disk, first['inner/key']]));
  const back = await lost('a');
  expect(back).toContain(replacement);
  expect(back.filter((id) => Object.values(first).includes(id))).toEqual([]);
  expect(await stack.update(template('a'))).toBe('UPDATE_COMPLETE');
  expect([await stack.ids(), isRetired(replacement)]).toEqual([first, true]);
});

test.concurrent('a cancelled update restores the original resources, unless its cleanup has begun', async ({
  expect,
}) => {
  const held = (hook: string) => ({
    environment: { resource_registry: { resources: { disk: { hooks: hook } } } },
  });
  const template = (version: string) => ({ key: secret(version), disk: volume(version) });
  const stack = stackNamed('cancelled');
  await stack.create({ within: nested(template('a')), disk: of('Heat::None') });
  const first = await stack.ids();
  // The update stops at a hook after the nested stack is complete.
  const disk = of('Heat::None', {}, { depends_on: 'within' });
  const update = { template: hot({ within: nested(template('b')), disk }), ...held('pre-update') };
  await stack.request('PUT', '', update);
  const reason = async () =>
    (await stack.request('GET', '/resources/disk')).resource.resource_status_reason;
  await until(async () => expect(await reason()).toContain('paused until Hook'));
  expect([await stack.act('cancel_update'), await stack.ids()]).toEqual([
    ...['ROLLBACK_COMPLETE', first],
  ]);

  await stack.update(template('a'));
  const { key } = await stack.ids();
  await stack.request('PUT', '', { template: hot(template('b')), ...held('pre-delete') });
  await until(async () => expect(await exists(key)).toBe(false));
  await expect(stack.act('cancel_update')).rejects.toThrow('is deleting the replaced resources');
});

test.concurrent('a rollback reverts an in-place update in place', async () => {
  const template = (more: Json) => ({
    server: of('Nova::Server', { flavor: 'small', image: 'blank', user_data: 'a', ...more }),
  });
  const stack = stackNamed('policy');
  await stack.create(template({}));
  const first = await stack.ids();
  const ignored = template({ user_data: 'b', user_data_update_policy: 'IGNORE' });
  expect([await stack.rollBack(ignored), await stack.ids()]).toEqual(['ROLLBACK_COMPLETE', first]);
  expect(cloud.services.changes.filter((one) => one.includes('/v2/images'))).toEqual([]);
});

test.concurrent('an update of a stack that was never complete is not rolled back to nothing', async () => {
  const stack = stackNamed('never');
  await stack.create(failing({ key: secret('a') }));
  const { key } = await stack.ids();
  expect(await stack.rollBack({ key: secret('a') })).toMatch(/^UPDATE_FAILED/);
  expect(exists(key)).toBe(true);
});

test.concurrent('an immutable property refuses the update', async () => {
  const template = (Size: number) => ({ disk: { type: 'AWS::EC2::Volume', properties: { Size } } });
  const refusal = 'Update to properties Size of disk (AWS::EC2::Volume) is not supported.';
  const stack = stackNamed('immutable');
  await stack.create(template(1));
  const first = await stack.ids();
  expect(await stack.plan(template(2))).toMatchObject([{ refusal, loses_data: false }]);
  expect(await stack.update(template(2))).toContain(`NotSupported: ${refusal}`);
  expect([await stack.update(template(1)), await stack.ids()]).toEqual(['UPDATE_COMPLETE', first]);
});

test.concurrent('a nested template may move, and a volume may become external', async () => {
  const text = JSON.stringify(hot({ key: secret('a') }));
  const stack = stackNamed('moved');
  await stack.create(
    { app: { type: 'file:///a/app.yaml' }, disk: volume('a') },
    { files: { 'file:///a/app.yaml': text } },
  );
  const { disk, ...first } = await stack.ids();
  const status = await stack.update(
    { app: { type: 'file:///b/app.yaml' }, kept: of('Cinder::Volume', {}, { external_id: disk }) },
    { files: { 'file:///b/app.yaml': text } },
  );
  expect([status, await stack.ids(), exists(disk)]).toEqual([
    ...['UPDATE_COMPLETE', { ...first, kept: disk }, true],
  ]);
});

test.concurrent('scaling in keeps the removed member restorable', async ({ expect }) => {
  const stack = stackNamed('scaled');
  await stack.create({
    auto: scaling(2, volume('a')),
    down: of('Heat::ScalingPolicy', {
      auto_scaling_group_id: get('auto'),
      adjustment_type: 'change_in_capacity',
      scaling_adjustment: -1,
    }),
  });
  const oldest = (await stack.ids())['auto/0'];
  await stack.request('POST', '/resources/down/signal', {});
  await until(async () => expect(await isRetired(oldest)).toBe(true));
});

test.concurrent('a rolling update that runs out of quota deletes the members that it has replaced', async () => {
  const template = (ha: boolean) => ({ auto: scaling(3, of('Neutron::Router', { ha })) });
  cloud.services.quotas.set('/v2.0/routers', 4);
  const stack = stackNamed('crowded');
  await stack.create(template(false));
  const first = await stack.ids();
  // The replaced members stay if a rollback needs them.
  expect(await stack.update(template(true), { disable_rollback: false })).toBe('ROLLBACK_COMPLETE');
  expect(await stack.ids()).toEqual(first);
  expect(await stack.update(template(true))).toBe('UPDATE_COMPLETE');
  const routers = [...cloud.services.resources].filter(([path]) => path.includes('/routers/'));
  expect(routers.map(([, router]) => router.ha)).toEqual([true, true, true]);
});

test.concurrent('a plan warns of losses that depend on values that are not known yet', async () => {
  const template = (value: string) => ({
    zone: of('Heat::Value', { value }),
    disk: of('Cinder::Volume', { size: 1, availability_zone: { get_attr: ['zone', 'value'] } }),
    kept: { ...volume(value), deletion_policy: 'Retain' },
    net: of('Neutron::Net', { tenant_id: value }),
  });
  const stack = stackNamed('unknown');
  await stack.create(template('a'));
  expect(lossesIn(await stack.plan(template('b')))).toEqual(['disk 86400?']);
});

test('the backup image of a rebuilt disk expires, unless it has been renamed', async () => {
  const { operations, services } = cloud;
  const stack = stackNamed('expires');
  await stack.create({});
  const { id: stackId } = (await stack.request('GET', '')).stack;
  const expire = async (name: string) => {
    const input = { stackId, service: 'image', path: '/v2/images/blank', name, atMs: 0 };
    await operations.outcome((await operations.start({ workflow: 'stack.expire', input })).id);
    return services.resources.has(input.path);
  };
  expect([await expire('its former name'), await expire('blank')]).toEqual([true, false]);
});
