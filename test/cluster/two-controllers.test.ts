/** Two active controllers of one cloud on one PostgreSQL. */
// @needs postgresql

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  createMetrics,
  noObservers,
  parseSettings,
  silentLogger,
  systemClock,
  systemNet,
  systemRandom,
  unlimitedMemory,
  WorkHealth,
} from '#common';
import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { type ControlCore, openControlCore } from '#server/control-plane/core';
import { settingsSections } from '#server/settings';
import { systemMachine } from '#server/workers/system-machine';
import { childWorkflow, sampleWorkflow } from '../../core/operations/testing/sample.ts';
import { TestDatabase } from '../../core/state/testing/engines.ts';

let root: string;
let database: TestDatabase;
const opened = new AsyncDisposableStack();
let one: ControlCore;
let two: ControlCore;
let urls: string[];

async function open(name: string): Promise<ControlCore> {
  const settings = parseSettings(settingsSections, {
    state: { url: database.settings.url },
    identity: { passwordCostLog2: 10 },
    operations: { pollMs: 20 },
  });
  const folder = dataFolder(join(root, name));
  const context = {
    clusterId: 'a-cluster',
    name,
    settings,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    clock: systemClock,
    net: systemNet,
    machine: systemMachine(),
    work: new WorkHealth(systemClock),
  };
  const controller = await openControlCore(
    folder,
    context,
    { catalog: [], identityChanged: async () => {} },
    opened,
  );
  await controller.identity.hashFirstPassword(controller.admin.password);
  controller.operations.add([sampleWorkflow, childWorkflow]);
  // There is no store to compare the database with.
  controller.operations.restore.markChecked();
  return controller;
}

async function listen(controller: ControlCore): Promise<string> {
  const server = await controller.listen({
    host: '127.0.0.1',
    port: 0,
    services: {},
    ofControl: {
      call: () => Promise.reject(new Error('This test makes no operator call')),
      emptying: { plan: async () => [], begin: async () => [] },
      findContainers: async () => [],
    },
  });
  opened.defer(() => server.close());
  return server.url;
}

beforeAll(async () => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-controllers-'));
  database = new TestDatabase('postgres');
  // Every controller needs the cluster's secrets.
  const secrets = join(root, 'secrets');
  fs.mkdirSync(secrets);
  for (const name of ['one', 'two']) {
    fs.mkdirSync(join(root, name));
    fs.symlinkSync(secrets, join(root, name, 'secrets'));
  }
  // Sequential only because of the secret files. The database allows concurrent starts.
  one = await open('one');
  two = await open('two');
  urls = await Promise.all([listen(one), listen(two)]);
});
afterAll(async () => {
  await opened.disposeAsync();
  await database.remove();
  fs.rmSync(root, { recursive: true });
});

async function logIn(url: string, name: string, password: string, project: string) {
  const scope = { project: { name: project, domain: { id: 'default' } } };
  const user = { name, password, domain: { id: 'default' } };
  const body = JSON.stringify({
    auth: { identity: { methods: ['password'], password: { user } }, scope },
  });
  const headers = { 'content-type': 'application/json' };
  const answer = await request(`${url}/v3/auth/tokens`, { method: 'POST', body, headers });
  await answer.body.dump();
  return { status: answer.statusCode, token: String(answer.headers['x-subject-token'] ?? '') };
}

async function ask(url: string, path: string, token: string, method = 'GET'): Promise<number> {
  const answer = await request(`${url}${path}`, { method, headers: { 'x-auth-token': token } });
  await answer.body.dump();
  return answer.statusCode;
}

describe('two controllers', () => {
  it('share users, accept each other’s tokens, and refuse revoked ones', async () => {
    const [first = '', second = ''] = urls;
    await one.identity.createUser({
      project: 'team',
      name: 'ann',
      password: 'sesame',
      role: 'member',
      s3: false,
    });
    const { status, token } = await logIn(second, 'ann', 'sesame', 'team');
    expect(status).toBe(201);
    expect(await ask(first, '/v3/auth/projects', token)).toBe(200);
    await two.identity.removeUser('ann');
    await until(async () => expect(await ask(first, '/v3/auth/projects', token)).toBe(401));
  });

  it('rotate keys without invalidating tokens', async () => {
    const [first = '', second = ''] = urls;
    const { admin } = one;
    const before = await logIn(first, admin.username, admin.password, admin.project);
    await two.identity.rotateTokenKey();
    const after = await logIn(second, admin.username, admin.password, admin.project);
    for (const url of urls)
      for (const { token } of [before, after])
        expect(await ask(url, '/v3/auth/projects', token)).toBe(200);
  });

  it('share operations: each finishes those that the other left incomplete', async ({ signal }) => {
    const folder = join(root, 'made');
    fs.mkdirSync(folder);
    const started = await Promise.all(
      Array.from({ length: 10 }, () =>
        one.operations.start({ workflow: 'sample.make', input: { folder, fails: false } }),
      ),
    );
    await one.operations.close();
    for (const { id } of started) {
      const ended = await two.operations.outcome(id, signal);
      expect(ended.state).toBe('succeeded');
    }
  });

  it('count quotas together', async () => {
    for (const { quotas } of [one, two])
      quotas.add([{ resource: 'test.things', defaultLimit: 50 }]);
    const reserve = ({ quotas, state }: ControlCore, holder: string) =>
      state.transaction((tx) => quotas.reserve(tx, { scope: 'p', holder }, { 'test.things': 1 }), {
        lock: quotas.lockOf('p'),
      });
    const outcomes = await Promise.allSettled(
      Array.from({ length: 120 }, (_, at) => reserve(at % 2 === 0 ? one : two, `h${at}`)),
    );
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(50);
    expect((await two.quotas.usage('p'))['test.things']).toEqual({ limit: 50, used: 50 });
  });
});
