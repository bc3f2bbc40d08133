/** An image service for tests, on a scratch folder and a random port. Tokens name their user. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import { until } from '#common/testing/until';
import { startApiServer } from '#core/api';
import {
  createOperations,
  type Operations,
  operationMigrations,
  operationSettings,
} from '#core/operations';
import { createQuotas, quotaMigrations } from '#core/quotas';
import { imageMigrations } from '#core/schemas/image/migrations/index';
import { type ImageSettings, imageSettings } from '#core/schemas/image/settings';
import { openState, type State, stateSettings } from '#core/state';
import { usageMigrations } from '#core/usage';
import { parseTestToken } from '../../../core/api/testing/service-cloud.ts';
import { ensureMigratedFile } from '../../../core/state/testing/migrated-file.ts';
import { openInSameThread } from '../../../core/state/testing/same-thread.ts';
import { checkUsage } from '../../../core/usage/testing/check-usage.ts';
import { createImages, type Images } from '../images.ts';
import { currentImageUsage } from '../usage.ts';
import { type CallOptions, type ImageApiResponse, send } from './client.ts';
import { type Hook, memoryObjects, memoryStore, memoryVolumes } from './stores.ts';

/** The state that survives a restart: files, volumes and the database folder. */
export interface ImageTestStorage {
  readonly folder: string;
  readonly files: Map<string, Buffer>;
  readonly volumes: Map<string, Buffer>;
}

export interface ImageTestService extends Pick<Images, 'forVolumes' | 'local' | 'compare'> {
  readonly state: State;
  readonly operations: Operations;
  call(
    token: string,
    method: string,
    path: string,
    options?: CallOptions,
  ): Promise<ImageApiResponse>;
  settled(): Promise<void>;
  close(): Promise<void>;
}

export async function newImageTestStorage(): Promise<ImageTestStorage> {
  const folder = await mkdtemp(join(tmpdir(), 'pileus-image-'));
  return { folder, files: new Map(), volumes: new Map() };
}

export const removeImageTestStorage = ({ folder }: ImageTestStorage) =>
  rm(folder, { recursive: true, force: true });

export async function startImageTestService(
  remains: ImageTestStorage,
  options: {
    readonly settings?: Overrides<ImageSettings>;
    readonly hook?: Hook;
    /** The data of the only user object. */
    readonly object?: Buffer;
    /** Called at each point at which an operation could crash. */
    readonly reached?: (point: string) => void;
  } = {},
): Promise<ImageTestService> {
  const hook = options.hook ?? (async () => undefined);
  const common = { clock: systemClock, log: silentLogger, observers: noObservers };
  const path = join(remains.folder, 'state.sqlite');
  const migrations = [imageMigrations, operationMigrations, quotaMigrations, usageMigrations];
  await ensureMigratedFile(path, migrations);
  const state = await openState({
    openSqlite: openInSameThread,
    path,
    settings: defaultsOf(stateSettings),
    migrations,
    disk: systemDisk,
    ...common,
  });
  const operations = createOperations({
    state,
    settings: settingsWith(operationSettings, { pollMs: 100, retryMs: 10 }),
    owner: 'test',
    random: systemRandom,
    metrics: createMetrics(),
    ...common,
    ...(options.reached === undefined ? {} : { reached: options.reached }),
  });
  const images = await createImages({
    state,
    operations,
    quotas: createQuotas(state),
    settings: settingsWith(imageSettings, { sweepMs: 100, ...options.settings }),
    random: systemRandom,
    store: memoryStore(remains.files, hook),
    volumes: memoryVolumes(remains.volumes, hook),
    ...(options.object === undefined
      ? {}
      : { objects: memoryObjects(options.object, remains.files) }),
    scratch: join(remains.folder, 'scratch'),
    holder: 'test',
    authenticate: parseTestToken,
    ...common,
  });
  await operations.open();
  const server = await startApiServer({
    services: { '': images.service },
    host: '127.0.0.1',
    port: 0,
    random: systemRandom,
    metrics: createMetrics(),
    ...common,
  });
  const settled = async () => {
    type Tables = { operation: { state: string } };
    const rows = state.db.$extendTables<Tables>().selectFrom('operation').select('state');
    const busy = rows.where('state', 'in', ['waiting', 'running', 'undoing']);
    await until(
      () => busy.executeTakeFirst(),
      (row) => row === undefined,
    );
  };
  return {
    state,
    operations,
    forVolumes: images.forVolumes,
    local: images.local,
    compare: images.compare,
    call: (token, method, path, call = {}) => send(server.url + path, token, method, call),
    settled,
    close: async () => {
      await server.close();
      await operations.close();
      await images.close();
      await checkUsage(state, 'image', currentImageUsage);
      await state.close();
    },
  };
}
