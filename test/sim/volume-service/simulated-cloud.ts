/** The volume API on virtual time. Requests bypass sockets, whose order is not deterministic. */

import { createMetrics, defaultsOf, Failure, noObservers, silentLogger } from '#common';
import { type ClientRequest, startApiServer } from '#core/api';
import { createOperations, operationMigrations, operationSettings } from '#core/operations';
import { createQuotas, quotaMigrations } from '#core/quotas';
import { usageMigrations } from '#core/usage';
import type { MirrorLink, VolumeEngine } from '#core/volume';
import { MemoryBackups } from '../../../block-gateway/testing/memory-backups.ts';
import { testUserOf } from '../../../core/api/testing/service-cloud.ts';
import { ensureMigratedFile } from '../../../core/state/testing/migrated-file.ts';
import { checkUsage } from '../../../core/usage/testing/check-usage.ts';
import { volumeMigrations } from '../../../core/volume/migrations/index.ts';
import { volumeSettings } from '../../../core/volume/settings.ts';
import { currentVolumeUsage } from '../../../core/volume/status/usage.ts';
import type { VolumeCloud, VolumeTestStorage } from '../../../core/volume/testing/cloud.ts';
import { lastingUsers } from '../../../core/volume/testing/cloud.ts';
import { createBlockStorage } from '../../../core/volume/volume-service.ts';
import type { Scheduler } from './scheduler.ts';

const listeners = {
  reach: 'public',
  nbdTls: 'offered',
  apiTls: false,
  authority: () => '',
} as const;

export interface SimulatedCloudOptions {
  readonly settings: Partial<Parameters<typeof createBlockStorage>[0]['settings']>;
  readonly remains: VolumeTestStorage;
  readonly gateway: VolumeEngine;
  readonly regions?: MirrorLink;
}

const migrations = [operationMigrations, quotaMigrations, volumeMigrations, usageMigrations];

export async function startSimulatedCloud(
  scheduler: Scheduler,
  { settings, remains, gateway, regions }: SimulatedCloudOptions,
): Promise<VolumeCloud> {
  const { clock, random } = scheduler;
  const common = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  };
  const state = await scheduler.paused(async () => {
    await ensureMigratedFile(remains.database.path, migrations);
    return await remains.database.open(migrations, { clock });
  });
  const operations = createOperations({
    ...common,
    state,
    settings: { ...defaultsOf(operationSettings), pollMs: 200, retryMs: 1 },
    owner: 'test',
  });
  const storage = await createBlockStorage({
    users: lastingUsers,
    serversOf: async () => [],
    ...common,
    ...neighboursOver(remains),
    state,
    operations,
    quotas: createQuotas(state),
    regions,
    engine: gateway,
    settings: { ...defaultsOf(volumeSettings), ...settings },
    host: 'here',
    nbd: {
      host: '127.0.0.1',
      port: 10_809,
      socketPath: '/run/nbd.sock',
      listeners,
    },
    space: async () => ({ totalBytes: 2 ** 40, freeBytes: 2 ** 39 }),
    authenticate: async (token) => testUserOf(token),
  });
  await operations.open();
  const server = await scheduler.paused(() =>
    startApiServer({ ...common, services: { '': storage.service }, host: '127.0.0.1', port: 0 }),
  );
  return {
    ...remains,
    listeners,
    state,
    operations,
    filled: new Map(),
    forServers: storage.forServers,
    forOperator: storage.forOperator,
    mirrors: storage.mirrors,
    scheduler: storage.scheduler,
    credentials: storage.credentials,
    recovery: storage.recovery,
    keptData: storage.keptData,
    call: async (token, method, path, body, version = '3.0') => {
      const { status, text } = await server.callFor({
        from: '127.0.0.1',
        method: method as ClientRequest['method'],
        path: `/v3${path}`,
        headers: {
          'x-auth-token': token,
          'openstack-api-version': `volume ${version}`,
          ...(body !== undefined && { 'content-type': 'application/json' }),
        },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      });
      return { status, text, headers: new Headers(), body: text === '' ? {} : JSON.parse(text) };
    },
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
      await storage.close();
      await scheduler.paused(() => server.close());
      await operations.close();
      for (const kind of ['volume', 'snapshot', 'backup'] as const)
        await checkUsage(state, kind, currentVolumeUsage(kind));
    },
  };
}

type Neighbours = Pick<
  Parameters<typeof createBlockStorage>[0],
  'images' | 'keys' | 'objects' | 'backups' | 'projects'
>;

/** Keys and backups are kept in memory. There are no images and no objects. */
function neighboursOver({ keys, objects }: VolumeTestStorage): Neighbours {
  const missing = async () => {
    throw new Failure('missing', 'not-there', 'There is no such resource');
  };
  return {
    images: { find: missing, volumeOf: missing, create: missing, fill: missing, abandon: missing },
    objects: {
      find: async () => undefined,
      formatOf: missing,
      bytes: ({ sizeBytes }) => ({ sizeBytes, hold: missing, async *read() {} }),
    },
    projects: { exists: async () => true },
    keys: {
      ensure: async ({ id }) => void keys.add(id),
      hold: async () => {},
      release: async (id) => void keys.delete(id),
      owned: async (id) => keys.has(id),
      heldByOthers: async () => false,
      move: async () => {},
    },
    backups: {
      findTarget: () => undefined,
      check: () => {},
      open: () => new MemoryBackups(objects),
    },
  };
}
