/** The orchestration service on a scratch database, with in-memory services. */

import { basename } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  inProcessPool,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { startApiServer } from '#core/api';
import {
  createOperations,
  type Operations,
  operationMigrations,
  operationSettings,
} from '#core/operations';
import { orchestrationMigrations } from '#core/schemas/orchestration/migrations/index';
import { orchestrationSettings } from '#core/schemas/orchestration/settings';
import type { State } from '#core/state';
import { type EngineName, TestDatabase } from '../../../core/state/testing/engines.ts';
import { ensureMigratedFile } from '../../../core/state/testing/migrated-file.ts';
import type { StackCaller } from '../caller.ts';
import { type CoreOptions, type ServiceCall, StackCore } from '../core.ts';
import { createOrchestration } from '../orchestration.ts';
import { nestedStacks } from '../resource-runtime/nested.ts';
import { statusOf } from '../stack-model/status.ts';
import type { StackRow } from '../tables.ts';
import { type MemoryServices, memoryServices } from './memory-services.ts';

const project = 'p'.repeat(32);
const other = 'q'.repeat(32);

const people: Readonly<Record<string, readonly [projectId: string, roles: readonly string[]]>> = {
  member: [project, ['member', 'reader']],
  reader: [project, ['reader']],
  stranger: [other, ['member', 'reader']],
  admin: [project, ['admin', 'member', 'reader']],
};

export interface Answer {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  readonly body: any;
  readonly location: string | null;
}

/** Opens the operations and the service, as one process does. */
export function openOrchestration(
  state: State,
  services: MemoryServices,
  reached?: (point: string) => void,
  own: Partial<CoreOptions> = {},
) {
  const common = {
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
  };
  const operations = createOperations({
    state,
    settings: { ...defaultsOf(operationSettings), pollMs: 200, retryMs: 1 },
    owner: 'test',
    metrics: createMetrics(),
    ...(reached === undefined ? {} : { reached }),
    ...common,
  });
  const orchestration = createOrchestration({
    ...coreParts(state, operations, services),
    ...own,
    authenticate: async (token) => callerOf(token),
  });
  return { operations, ...orchestration };
}

/** Only counted limits refuse a request here, since processor time depends on the machine. */
export const stackSettings = { ...defaultsOf(orchestrationSettings), requestProcessorMs: 600_000 };

const coreParts = (
  state: State,
  operations: Operations,
  services: MemoryServices,
): CoreOptions => ({
  state,
  operations,
  call: services.call,
  region: 'RegionOne',
  url: 'http://127.0.0.1',
  // A fake cipher: the text stays readable, and the prefix shows that it was encrypted.
  sealer: {
    seal: (purpose, text) => `${purpose}|${text}`,
    open: (purpose, ciphertext) => ciphertext.slice(purpose.length + 1),
  },
  templates: {
    read: async (url) =>
      url === 'swift://templates/web.yaml' ? Buffer.from(services.stored) : undefined,
    readAll: async (container) => ({
      [`${container}.txt`]: Buffer.from(services.stored),
      'logo.png': Buffer.from([0x89, 0x50]),
    }),
  },
  delegations: services.delegations,
  hourlyPrice: async (ids) => ({ amount: ids.length * 0.1, currency: 'EUR' }),
  loadHistory: async () => services.load,
  settings: stackSettings,
  pool: inProcessPool,
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  observers: noObservers,
});

export const coreFor = (...parts: Parameters<typeof coreParts>): StackCore =>
  new StackCore(coreParts(...parts), nestedStacks);

export const stackMigrations = [operationMigrations, orchestrationMigrations];

export async function startStackCloud(
  engine: EngineName = 'sqlite',
  observe?: (call: ServiceCall) => void,
  own: Partial<CoreOptions> = {},
) {
  const database = new TestDatabase(engine);
  if (engine === 'sqlite') await ensureMigratedFile(database.path, stackMigrations);
  const state = await database.open(stackMigrations);
  const services = memoryServices(observe);
  const { operations, service, ...orchestration } = openOrchestration(
    state,
    services,
    undefined,
    own,
  );
  await operations.open();
  const common = {
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    metrics: createMetrics(),
  };
  const server = await startApiServer({
    services: { '': service },
    host: '127.0.0.1',
    port: 0,
    ...common,
  });
  const call = async (
    token: string,
    method: string,
    path: string,
    body?: unknown,
  ): Promise<Answer> => {
    const response = await fetch(
      `${server.url}${path.startsWith('/v1') ? path : `/v1/${project}${path}`}`,
      {
        method,
        redirect: 'manual',
        headers: {
          'X-Auth-Token': token,
          ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      },
    );
    const text = await response.text();
    return {
      status: response.status,
      body: text === '' ? undefined : JSON.parse(text),
      location: response.headers.get('location'),
    };
  };
  /** Waits for a stack's change by polling its row, which is far cheaper than a request. */
  const ended = async (id: string): Promise<void> => {
    const stacks = state.db.$extendTables<{ stack: StackRow }>().selectFrom('stack').selectAll();
    const query = stacks.where('id', '=', id).compile();
    await until(
      async () => (await state.db.executeQuery(query)).rows[0],
      (row) => row === undefined || statusOf(row) !== 'IN_PROGRESS',
    );
  };
  return {
    services,
    call,
    ended,
    state,
    operations,
    ...orchestration,
    settled: async (name: string) => {
      const { location } = await call('member', 'GET', `/stacks/${name}`);
      const path = new URL(location ?? '').pathname;
      await ended(basename(path));
      return await until(
        async () => (await call('member', 'GET', path)).body.stack,
        (stack) => !stack.stack_status.endsWith('IN_PROGRESS'),
      );
    },
    close: async () => {
      await server.close();
      await operations.close();
      await database.remove();
    },
  };
}

export type StackCloud = Awaited<ReturnType<typeof startStackCloud>>;

function callerOf(token: string): StackCaller | undefined {
  const person = Object.hasOwn(people, token) ? people[token] : undefined;
  if (person === undefined) return undefined;
  const [projectId, roles] = person;
  const userId = `user-${token}`;
  return {
    token,
    userId,
    userName: token,
    projectId,
    isAdmin: roles.includes('admin'),
    credentials: { roles, user_id: userId, project_id: projectId },
  };
}
