/** Guarantees for every stack: it terminates, encrypts its input and acts as its author. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { createMetrics, Failure, silentLogger, systemClock, systemRandom } from '#common';
import { until } from '#common/testing/until';
import { type ApiServer, startApiServer } from '#core/api';
import type { State } from '#core/state';
import { callerAt } from '../../core/api/testing/service-cloud.ts';
import { TestDatabase } from '../../core/state/testing/engines.ts';
import type { StackTables } from './tables.ts';
import { openOrchestration, stackMigrations } from './testing/cloud.ts';
import { memoryServices } from './testing/memory-services.ts';

const database = new TestDatabase('sqlite');
let state: State;
let orchestration: ReturnType<typeof openOrchestration>;
let server: ApiServer;
/** The users as whom services were called. */
const askers = new Set<string>();
let isAway = false;

beforeAll(async () => {
  state = await database.open(stackMigrations);
  const services = memoryServices();
  orchestration = openOrchestration(state, {
    ...services,
    call: async (call) => {
      askers.add(call.token);
      if (isAway) throw new Failure('unreachable', 'away', 'Nobody is there');
      return await services.call(call);
    },
  });
  await orchestration.operations.open();
  server = await startApiServer({
    services: { '': orchestration.service },
    host: '127.0.0.1',
    port: 0,
    metrics: createMetrics(),
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
  });
});
afterAll(async () => {
  await server.close();
  await orchestration.operations.close();
  await database.remove();
});

const call = (who: string, method: string, path: string, body?: object) =>
  callerAt(server.url)(who, method, `/v1/${'p'.repeat(32)}/stacks${path}`, body);
const idOf = async (name: string) =>
  (await call('member', 'GET', '')).body.stacks.find(
    (one: { stack_name: string }) => one.stack_name === name,
  )?.id;
const settled = async (name: string) => {
  const path = `/${name}/${await idOf(name)}`;
  const stack = async () => (await call('member', 'GET', path)).body.stack;
  const status = async () => (await stack()).stack_status;
  await until(async () => expect(await status()).not.toMatch(/IN_PROGRESS$/));
  return { ...(await stack()), path };
};
const create = async (name: string, resources: string, more: object = {}) => {
  const template = `heat_template_version: 2021-04-16\n${resources}`;
  const created = await call('member', 'POST', '', { stack_name: name, template, ...more });
  expect(created.status, created.text).toBe(201);
};
const isGone = async (name: string, path: string) => {
  expect((await call('member', 'DELETE', path)).status).toBe(204);
  await until(async () => expect(await idOf(name)).toBeUndefined());
};

test('services are called as the user who sent the template', async () => {
  const resources = (name: string) =>
    `resources: {net: {type: OS::Neutron::Net, properties: {name: ${name}}}}`;
  askers.clear();
  await create('owned', resources('one'));
  const { path } = await settled('owned');
  expect([...askers]).toEqual(['member']);
  askers.clear();
  const template = `heat_template_version: 2021-04-16\n${resources('two')}`;
  await call('admin', 'PUT', path, { template });
  expect((await settled('owned')).stack_status).toBe('UPDATE_COMPLETE');
  expect([...askers]).toEqual(['admin']);
});

test('user input is encrypted in every column that stores it', async () => {
  const resources = `
parameters: {password: {type: string, hidden: true}}
resources:
  server: {type: OS::Nova::Server, properties: {flavor: small, image: blank, networks: [{network: public}], user_data: {get_param: password}}}
  held: {type: OS::Heat::Value, properties: {value: {get_param: password}}}
`;
  await create('secretive', resources, { parameters: { password: 'hush-hush' } });
  expect((await settled('secretive')).stack_status).toBe('CREATE_COMPLETE');
  const columns: string[] = [];
  for (const { name } of await state.db.introspection.getTables())
    for (const row of await state.db
      .$extendTables<Record<string, Record<string, unknown>>>()
      .selectFrom(name)
      .selectAll()
      .execute())
      for (const [column, value] of Object.entries(row))
        if (String(value).includes('hush-hush')) {
          columns.push(`${name}.${column}`);
          // The test cipher prefixes the text with its purpose.
          expect(String(value), `${name}.${column}`).toMatch(/^[\w/-]+\|/);
        }
  expect([...new Set(columns)].sort()).toEqual(['stack_resource.state', 'stack_revision.content']);
});

test('a stack fails at its timeout, and can then be deleted', async () => {
  const resources = `
resources:
  handle: {type: OS::Heat::WaitConditionHandle}
  never: {type: OS::Heat::WaitCondition, properties: {handle: {get_resource: handle}, timeout: 40000}}
`;
  await create('patient', resources, { timeout_mins: 60 });
  await state.db
    .$extendTables<StackTables>()
    .updateTable('stack')
    .set({ begun_at_us: 0 })
    .execute();
  const failed = await settled('patient');
  expect([failed.stack_status, failed.stack_status_reason]).toEqual([
    ...['CREATE_FAILED', expect.stringContaining('Timed out')],
  ]);
  await isGone('patient', failed.path);
});

test('a stack fails when its convergence passes keep failing, and can then be updated', async () => {
  const net = 'resources: {net: {type: OS::Neutron::Net}';
  await create('blind', `${net}}`);
  const { path } = await settled('blind');
  const change = async () => {
    const value = '{type: OS::Heat::Value, properties: {value: {get_attr: [net, name]}}}';
    const template = `heat_template_version: 2021-04-16\n${net}, value: ${value}}`;
    expect((await call('member', 'PUT', path, { template })).status).toBe(202);
    return await settled('blind');
  };
  isAway = true;
  const failed = await change();
  isAway = false;
  expect([failed.stack_status, failed.stack_status_reason]).toEqual([
    ...['UPDATE_FAILED', expect.stringContaining('Nobody is there')],
  ]);
  expect((await change()).stack_status).toBe('UPDATE_COMPLETE');
  await isGone('blind', path);
});
