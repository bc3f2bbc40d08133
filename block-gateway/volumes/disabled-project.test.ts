import { expect, test, vi } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { NbdClient } from '../nbd/exports.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { volumeExports } from './nbd-exports.ts';
import { createVolumes } from './volumes.ts';

test("a project's exports end with its access, and its guests keep their disks", async () => {
  const { tables, blobs } = new MemoryStore();
  const volumes = await createVolumes({
    tables,
    blobs,
    clock: new VirtualClock(),
    gateway: 'one',
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    compress: compressSync,
    disk: new MemoryDisk(),
    folder: '/log',
    settings: smallSettings,
    random: seededRandom(1),
    metrics: createMetrics(),
    secret: Buffer.alloc(32, 5),
  });
  const open = new Set(['p']);
  let changed = async () => {};
  const exports = volumeExports(volumes, {
    isAt: async () => true,
    projects: {
      mayConnect: async (project) => open.has(project),
      onChange: (listener) => {
        changed = listener;
      },
    },
  });
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 });
  const { exportName } = await volumes.attach({ volume: id });
  const clients: Record<string, NbdClient> = {
    network: { local: false, tls: false },
    iscsi: { local: true, remote: true, tls: false },
    guest: { local: false, tls: false, host: 'h' },
    operator: { local: true, tls: false },
  };
  const admitted = async () => {
    const names: string[] = [];
    for (const [name, client] of Object.entries(clients))
      if ((await exports.find(exportName, client)) !== undefined) names.push(name);
    return names;
  };
  expect(await admitted()).toEqual(Object.keys(clients));
  const cut = vi.fn();
  const client = { local: false, tls: false };
  const connection = await exports.attach(exportName, { client, contexts: [], cut });
  await changed();
  expect(cut).not.toHaveBeenCalled();

  open.clear();
  await changed();
  expect(cut).toHaveBeenCalledOnce();
  connection.release();
  expect(await admitted()).toEqual(['guest', 'operator']);
});
