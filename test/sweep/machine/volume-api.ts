/**
 * The volume API (Cinder) of a machine, with the key manager and the executor of operations. It
 * starts at its first use, and then adopts the volumes of one kind.
 */

import { checkBackup, deleteBackup } from '#block-gateway/backups';
import { type Clock, createMetrics, defaultsOf, MemoryDisk, type Timer } from '#common';
import {
  createOperations,
  operationMigrations,
  operationSettings,
  unlessMissing,
} from '#core/operations';
import { createQuotas, quotaMigrations } from '#core/quotas';
import { createSecrets, secretMigrations, secretSettings } from '#core/secret';
import { StoredKeys } from '#core/secret/stored-keys';
import { openState, stateSettings } from '#core/state';
import { usageMigrations } from '#core/usage';
import {
  createBlockStorage,
  type VolumeImages,
  volumeMigrations,
  volumeSettings,
} from '#core/volume';
import { lastingUsers } from '../../../core/volume/testing/cloud.ts';
import { volumeCalls } from '../../../server/control-plane/calls/volume-calls.ts';
import { backupCatalog } from '../../../server/control-plane/recovery/backup-catalog.ts';
import type { SourceParts } from '../../../server/control-plane/volumes/volume-sources.ts';
import type { Gateway } from '../../../server/interfaces/gateway.ts';
import { gatewayCalls, type VolumeCalls } from '../../../server/interfaces/storage-calls.ts';
import { apiClientOf } from './api-client.ts';
import type { MachineCloud } from './machine-cloud.ts';
import type { MemorySql } from './memory-sql.ts';
import { idOf, requestOf } from './memory-volumes.ts';

export type VolumeApi = Awaited<ReturnType<typeof openVolumeApi>>;

const migrations = [
  ...[operationMigrations, quotaMigrations, usageMigrations],
  ...[secretMigrations, volumeMigrations],
];
const pollMs = 1_000;
const unused = () => Promise.reject(new Error('No operation of the sweep uses this'));

export async function openVolumeApi(cloud: MachineCloud, sql: MemorySql) {
  const { machine, store } = cloud;
  const { stores } = machine;
  const { project } = sql;
  const isBusy = () => sql.count('operation where ended_at_us is null') > 0;
  const clock = slowClock(machine.parts.clock);
  const state = await openState({
    ...machine.parts,
    migrations,
    path: '/state',
    disk: new MemoryDisk(),
    settings: defaultsOf(stateSettings),
    openSqlite: sql.openSqlite,
  });
  const operations = createOperations({
    ...machine.parts,
    state,
    clock: restingClock(clock, sql, isBusy),
    settings: defaultsOf(operationSettings),
    metrics: createMetrics(),
    owner: 'machine',
  });
  const quotas = createQuotas(state);
  const shared = { ...machine.parts, clock, state, operations, quotas, authenticate: unused };
  const { forVolumes: keys } = await createSecrets({
    ...shared,
    dataKeys: store.keys,
    keyCopies: new StoredKeys('volume-key', { ...machine.parts, tables: stores.tables }),
    settings: defaultsOf(secretSettings),
  });
  const gateway = await gatewayOf(cloud);
  const storage = await createBlockStorage({
    users: lastingUsers,
    serversOf: async () => [],
    ...shared,
    keys,
    engine: { ...gateway.volumes, checkBackup, deleteBackup },
    images: imagesOf(gateway.volumes, project),
    objects: {
      find: unused,
      formatOf: unused,
      bytes: () => ({ sizeBytes: 0, hold: unused, async *read() {} }),
    },
    backups: { check: () => undefined, open: () => stores.backups, findTarget: () => undefined },
    backupCatalog: backupCatalog(stores.tables),
    projects: { exists: async () => true },
    settings: { ...defaultsOf(volumeSettings), restorableMs: 3 * pollMs },
    host: 'machine',
    space: unused,
    nbd: {
      host: 'localhost',
      port: 10_809,
      socketPath: gateway.socketPath,
      listeners: { reach: 'public', nbdTls: 'offered', apiTls: false, authority: () => '' },
    },
  });
  await operations.open();
  const records = storage.forOperator({
    store: gateway.volumes,
    adminProject: async () => project,
    isServerDisk: async () => false,
  });
  // Identity is not swept, and no operation reads a file or an image by name.
  const parts = {
    gateway,
    records,
    objects: store,
    admin: { project },
    endpoints: { nbd: 'nbd://localhost' },
    context: { ...machine.parts, clock },
    identity: { s3Secret: async () => undefined, projectId: async () => project, findOwner },
  } as unknown as SourceParts;
  return {
    project,
    records,
    scheduler: storage.scheduler,
    keptData: storage.keptData,
    keys,
    quotas,
    workflows: operations.workflowNames(),
    calls: volumeCalls(parts),
    request: apiClientOf(storage.service, project),
    /** Resolves when every operation has ended. */
    async settled(): Promise<void> {
      do await clock.sleep(pollMs);
      while (isBusy());
    },
  };
}

const findOwner = async () => undefined;

/** Each call of the control plane can fail as a whole, as between the two processes. */
async function gatewayOf({ machine }: MachineCloud) {
  const nothing = async () => undefined;
  const gateway = gatewayCalls({
    volumes: await machine.volumes(),
    keys: { ensure: nothing, copyFiles: unused, compare: unused },
    socketPath: '/nbd',
    socketOf: unused,
    admit: unused,
    exportIscsi: unused,
  } as unknown as Gateway);
  const methods = Object.keys(gateway.volumes).filter((name) => name !== 'read');
  const reads = methods.filter((name) =>
    /^(get|find|list|report|connected|credentials)/.test(name),
  );
  const writes = methods.filter((name) => !reads.includes(name));
  const faulty = machine.stores.wrap(gateway.volumes, 'gateway', reads, writes);
  return { ...gateway, volumes: { ...gateway.volumes, ...faulty } };
}

/** An image is the volume of its ID. That of an upload is `KIND-image`. */
function imagesOf(volumes: VolumeCalls, kind: string): VolumeImages {
  const uploaded = requestOf(`${kind}-image`);
  return {
    find: async (id) => ({
      ...{ id, volumeId: id, name: 'image', checksum: null, properties: {} },
      ...{ virtualBytes: 1, sizeBytes: 1, minDiskGib: 0, minRamMib: 0 },
      ...{ containerFormat: 'bare', diskFormat: 'raw' },
    }),
    volumeOf: async (id) => id,
    create: async () => idOf(uploaded.name),
    fill: async (_id, from) => void (await volumes.create({ ...uploaded, from })),
    abandon: (id) => unlessMissing(volumes.delete(id, { force: true })),
  };
}

/** Commands poll for their operation fifty times a second, which only costs time here. */
const slowClock = (clock: Clock): Clock =>
  Object.assign(Object.create(clock), {
    sleep: (ms: number, signal?: AbortSignal) => clock.sleep(Math.max(ms, pollMs), signal),
    after: clock.after.bind(clock),
  });

/** A run lasts for hours, so the executor's timers wait while there is no operation. */
function restingClock(clock: Clock, sql: MemorySql, isBusy: () => boolean): Clock {
  const resting = new Set<() => void>();
  sql.onCommit = () => {
    if (resting.size > 0 && isBusy()) for (const start of [...resting]) start();
  };
  const after = (ms: number, run: () => void): Timer => {
    let timer: Timer;
    const start = () => {
      resting.delete(start);
      timer = clock.after(ms, () => (isBusy() ? run() : resting.add(start)));
    };
    start();
    const cancel = () => {
      resting.delete(start);
      timer.cancel();
    };
    return { cancel };
  };
  return Object.assign(Object.create(clock), { after });
}
