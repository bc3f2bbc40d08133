/** Starts a service for tests, on a scratch database and a random port, with fixed test users. */

import {
  type Clock,
  createMetrics,
  defaultsOf,
  type Logger,
  type Metrics,
  noObservers,
  type Random,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { fetch } from '#common/testing/http';
import {
  createOperations,
  type Operations,
  operationMigrations,
  operationSettings,
} from '#core/operations';
import { createQuotas, type Quotas, quotaMigrations } from '#core/quotas';
import type { ModuleMigrations, State } from '#core/state';
import { type EngineName, TestDatabase } from '../../state/testing/engines.ts';
import { ensureMigratedFile } from '../../state/testing/migrated-file.ts';
import { type ApiServer, type ApiServerOptions, startApiServer } from '../index.ts';

export const projects = { one: '1'.repeat(32), two: '2'.repeat(32) };

const people: Readonly<Record<string, readonly [projectId: string, roles: readonly string[]]>> = {
  admin: [projects.one, ['admin', 'member', 'reader']],
  member: [projects.one, ['member', 'reader']],
  colleague: [projects.one, ['member', 'reader']],
  reader: [projects.one, ['reader']],
  other: [projects.two, ['member', 'reader']],
};

/** The user of the token `admin`, `member`, `colleague`, `reader` or `other`. */
export function testUserOf(token: string) {
  const person = Object.hasOwn(people, token) ? people[token] : undefined;
  if (person === undefined) return undefined;
  const [projectId, roles] = person;
  const userId = `user-${token}`;
  const credentials = { roles, user_id: userId, project_id: projectId };
  return { token, userId, projectId, isAdmin: roles.includes('admin'), credentials };
}

/** Parses a token such as `PROJECT/member,reader/USER`. */
export async function parseTestToken(token: string) {
  const [project = '', roles = '', user = 'user'] = token.split('/');
  if (roles === '') return undefined;
  const projectId = project === '' ? undefined : project;
  const credentials = { roles: roles.split(','), user_id: user, project_id: projectId };
  return { userId: user, projectId, credentials };
}

export interface ServiceParts {
  readonly state: State;
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface ServiceResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  readonly body: any;
}

export type Call = (
  token: string,
  method: string,
  path: string,
  body?: unknown,
  headers?: Readonly<Record<string, string>>,
) => Promise<ServiceResponse>;

export interface ServiceCloud<S> extends ServiceParts {
  readonly server: ApiServer;
  readonly service: S;
  /** Sends strings unchanged, and anything else as JSON. */
  readonly call: Call;
  settled(): Promise<void>;
  close(): Promise<void>;
}

export interface ServiceCloudOptions<S> {
  readonly engine?: EngineName;
  /** An existing database, which outlives this cloud. */
  readonly database?: TestDatabase;
  readonly clock?: Clock;
  /** In addition to those of operations and quotas. */
  readonly migrations: readonly ModuleMigrations[];
  readonly reached?: (point: string) => void;
  start(
    parts: ServiceParts,
  ): Promise<S & Pick<ApiServerOptions, 'services' | 'rawHandlers' | 'upgrades'>>;
  /** Runs after shutdown, before the database is removed. */
  check?(state: State, instance: S): Promise<void>;
}

export async function startServiceCloud<S>(
  options: ServiceCloudOptions<S>,
): Promise<ServiceCloud<S>> {
  const database = options.database ?? new TestDatabase(options.engine ?? 'sqlite');
  const common = {
    clock: options.clock ?? systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
  };
  const metrics: Metrics = createMetrics();
  const migrations = [operationMigrations, quotaMigrations, ...options.migrations];
  if (database.engine === 'sqlite') await ensureMigratedFile(database.path, migrations);
  const state = await database.open(migrations);
  const operations = createOperations({
    state,
    settings: { ...defaultsOf(operationSettings), pollMs: 200, retryMs: 1 },
    owner: 'test',
    metrics,
    ...(options.reached === undefined ? {} : { reached: options.reached }),
    ...common,
  });
  const parts = { state, operations, quotas: createQuotas(state), ...common };
  const instance = await options.start(parts);
  await operations.open();
  const { services, rawHandlers, upgrades } = instance;
  const server = await startApiServer({
    services,
    ...(rawHandlers === undefined ? {} : { rawHandlers }),
    ...(upgrades === undefined ? {} : { upgrades }),
    host: '127.0.0.1',
    port: 0,
    metrics,
    ...common,
  });
  return {
    ...parts,
    server,
    service: instance,
    call: callerAt(server.url),
    settled: async () => {
      const open = await state.db
        .$extendTables<{ operation: { id: string; ended_at_us: number | null } }>()
        .selectFrom('operation')
        .select('id')
        .where('ended_at_us', 'is', null)
        .execute();
      for (const { id } of open) await operations.outcome(id);
    },
    close: async () => {
      await server.close();
      await operations.close();
      await options.check?.(state, instance);
      if (options.database === undefined) await database.remove();
    },
  };
}

export const callerAt =
  (url: string): Call =>
  async (token, method, path, body, headers = {}) => {
    const isText = typeof body === 'string' || body === undefined;
    const response = await fetch(`${url}${path}`, {
      method,
      headers: {
        'X-Auth-Token': token,
        ...(isText ? {} : { 'Content-Type': 'application/json' }),
        ...headers,
      },
      body: isText ? (body ?? null) : JSON.stringify(body),
    });
    const text = await response.text();
    return { status: response.status, headers: response.headers, text, body: parsed(text) };
  };

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
