/** The volume API on a scratch database, with an in-memory engine that stores no data. */

import { type Clock, defaultsOf, Failure, noObservers } from '#common';
import type { ImageSource, NewImage, ServerVolumes } from '#core/api';
import type { Operations } from '#core/operations';
import type { State } from '#core/state';
import { usageMigrations } from '#core/usage';
import {
  projects,
  type ServiceResponse,
  startServiceCloud,
  testUserOf,
} from '../../api/testing/service-cloud.ts';
import { type EngineName, TestDatabase } from '../../state/testing/engines.ts';
import { checkUsage } from '../../usage/testing/check-usage.ts';
import type { VolumeCoreOptions } from '../core.ts';
import type { Users, VolumeEngine } from '../engine.ts';
import type { ExportListeners } from '../exports/listeners.ts';
import { volumeMigrations } from '../migrations/index.ts';
import type { MirrorLink, VolumeMirrors } from '../mirrors/mirror-link.ts';
import { volumeSettings } from '../settings.ts';
import type { ShareAccess } from '../shares/publisher.ts';
import { currentVolumeUsage } from '../status/usage.ts';
import { type BlockStorage, createBlockStorage } from '../volume-service.ts';
import { type MemoryEngine, memoryEngine } from './memory-engine.ts';

export { projects, type ServiceResponse };

export interface VolumeCloud {
  readonly engine: MemoryEngine;
  readonly forServers: ServerVolumes;
  readonly forOperator: BlockStorage['forOperator'];
  readonly scheduler: BlockStorage['scheduler'];
  readonly keptData: BlockStorage['keptData'];
  /** A test changes them as a restart with other settings would. */
  readonly listeners: ExportListeners;
  readonly credentials: BlockStorage['credentials'];
  readonly recovery: BlockStorage['recovery'];
  readonly state: State;
  readonly operations: Operations;
  readonly images: Map<string, ImageSource>;
  /** Maps each image to the read-only volume of its disk. */
  readonly imageVolumes: Map<string, string>;
  readonly keys: Set<string>;
  readonly filled: Map<string, { volume: string; snapshot: string }>;
  /** Backup objects by `PROJECT/CONTAINER/NAME`. */
  readonly objects: Map<string, Buffer>;
  mirrors(): Promise<VolumeMirrors>;
  /** The path is relative to `/v3`. */
  call(
    token: string,
    method: string,
    path: string,
    body?: unknown,
    version?: string,
  ): Promise<ServiceResponse>;
  settled(): Promise<void>;
  close(): Promise<void>;
}

/** The state that survives a restart of the service. */
export interface VolumeTestStorage {
  readonly database: TestDatabase;
  readonly engine: MemoryEngine;
  readonly keys: Set<string>;
  readonly images: Map<string, ImageSource>;
  readonly imageVolumes: Map<string, string>;
  readonly objects: Map<string, Buffer>;
}

export const newVolumeTestStorage = (engineName: EngineName = 'sqlite'): VolumeTestStorage => ({
  database: new TestDatabase(engineName),
  engine: memoryEngine(),
  keys: new Set(),
  images: new Map(),
  imageVolumes: new Map(),
  objects: new Map(),
});

export const lastingUsers: Users = {
  newRecord: async () => ({ createdAtMs: 0 }),
  recordOfDelegation: async (userId) => ({ parent: { userId } }),
  stateOf: async () => 'active',
};

/** With `remains`, it continues from that state and preserves it on close. */
export async function startVolumeCloud(
  settings: Partial<Record<keyof typeof volumeSettings, unknown>> = {},
  engineName: EngineName = 'sqlite',
  life: {
    readonly remains?: VolumeTestStorage;
    readonly reached?: (point: string) => void;
    /** A real engine instead of the in-memory one. */
    readonly gateway?: VolumeEngine;
    readonly regions?: MirrorLink;
    readonly clock?: Clock;
    readonly serversOf?: VolumeCoreOptions['serversOf'];
    readonly users?: Users;
    readonly shares?: ShareAccess;
    /** The containers that count as being outside the cloud. */
    readonly backupTargets?: Readonly<Record<string, { readonly passphrase?: string }>>;
  } = {},
): Promise<VolumeCloud> {
  const { database, engine, keys, images, imageVolumes, objects } =
    life.remains ?? newVolumeTestStorage(engineName);
  const filled = new Map<string, { volume: string; snapshot: string }>();
  const listeners: ExportListeners = {
    reach: 'loopback',
    nbdTls: 'offered',
    apiTls: false,
    authority: () => 'CA',
  };
  const {
    state,
    operations,
    service: made,
    call,
    settled,
    close,
  } = await startServiceCloud({
    database,
    ...(life.clock === undefined ? {} : { clock: life.clock }),
    migrations: [volumeMigrations, usageMigrations],
    ...(life.reached === undefined ? {} : { reached: life.reached }),
    start: async (parts) => {
      const { service, ...storage } = await createBlockStorage({
        ...parts,
        regions: life.regions,
        ...(life.shares && { shares: life.shares }),
        serversOf: life.serversOf ?? (async () => []),
        users: life.users ?? lastingUsers,
        engine: life.gateway ?? engine,
        images: {
          find: async (id) => required(images.get(id), id),
          volumeOf: async (id) => required(imageVolumes.get(id), id),
          create: async (image) => newImage(image),
          fill: async (id, source) => {
            filled.set(id, source);
          },
          abandon: async () => {},
        },
        keys: {
          ensure: async ({ id }) => void keys.add(id),
          hold: async () => {},
          release: async (id) => void keys.delete(id),
          owned: async (id) => keys.has(id),
          heldByOthers: async () => false,
          move: async () => {},
        },
        objects: {
          find: async (uri) => {
            const body = objects.get(uri);
            if (body === undefined) return undefined;
            const location = { account: 'a', container: 'c', object: uri };
            return { ...location, etag: 'e', sizeBytes: body.length };
          },
          formatOf: async () => 'raw',
          bytes: ({ sizeBytes }) => ({
            sizeBytes,
            hold: async () => undefined,
            async *read() {},
          }),
        },
        backups: {
          findTarget: (container) => life.backupTargets?.[container],
          check: (_project, container) => {
            if (container.includes(':'))
              throw new Failure('invalid', 'bad-backup-place', 'no target');
          },
          open: (project, container) => ({
            put: async (name, chunks) => {
              objects.set(`${project}/${container}/${name}`, Buffer.concat(chunks));
            },
            get: async (name) => required(objects.get(`${project}/${container}/${name}`), name),
            has: async (name) => objects.has(`${project}/${container}/${name}`),
            list: async (folder) => childrenOf(objects, `${project}/${container}/${folder}`),
            delete: async (name) => {
              objects.delete(`${project}/${container}/${name}`);
            },
          }),
        },
        projects: { exists: async (id) => Object.values(projects).includes(id) },
        settings: { ...defaultsOf(volumeSettings), ...settings } as never,
        host: 'here',
        nbd: {
          host: '127.0.0.1',
          port: 10_809,
          socketPath: '/run/nbd.sock',
          listeners,
        },
        exportIscsi: async (_volume, attachment) => {
          if (attachment === 'broken')
            throw new Failure('closed', 'tool-failed', 'the port is in use');
          const iqn = `iqn.${attachment}`;
          return { port: 3260, iqn, lun: 1, username: 'user', password: 'secret' };
        },
        space: async () => ({ totalBytes: 2 ** 40, freeBytes: 2 ** 39 }),
        authenticate: async (token) => testUserOf(token),
        observers: noObservers,
      });
      return { ...storage, services: { '': service } };
    },
    check: async (state) => {
      for (const kind of ['volume', 'snapshot', 'backup'] as const)
        await checkUsage(state, kind, currentVolumeUsage(kind));
    },
  });
  return {
    engine,
    listeners,
    state,
    operations,
    images,
    imageVolumes,
    filled,
    objects,
    keys,
    settled,
    forServers: made.forServers,
    forOperator: made.forOperator,
    scheduler: made.scheduler,
    keptData: made.keptData,
    credentials: made.credentials,
    recovery: made.recovery,
    mirrors: made.mirrors,
    call: async (token, method, path, body, version) => {
      const headers = version === undefined ? {} : { 'OpenStack-API-Version': `volume ${version}` };
      const answer = await call(token, method, `/v3${path}`, body, headers);
      return { ...answer, body: answer.body ?? {} };
    },
    close: async () => {
      await made.close();
      await close();
      if (life.remains === undefined) await database.remove();
    },
  };
}

function required<T>(value: T | undefined, id: string): T {
  if (value !== undefined) return value;
  throw new Failure('missing', 'not-there', 'There is no such thing', { facts: { id } });
}

function newImage(image: NewImage): string {
  return `image-of-${image.name}`;
}

function childrenOf(objects: ReadonlyMap<string, Buffer>, folder: string) {
  const below = [...objects.keys()].filter((key) => key.startsWith(folder));
  const names = new Set(below.map((key) => key.slice(folder.length).replace(/\/.*/, '')));
  return [...names].map((name) => {
    const object = objects.get(folder + name);
    return object === undefined ? { name } : { name, bytes: object.length };
  });
}
