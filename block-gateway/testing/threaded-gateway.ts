/** A gateway with simulated workers in one thread, behind a real NBD socket. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemNet,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { MemoryDisk } from '#common/memory-disk';
import { MemoryKept } from '#common/memory-kept';
import { memoryThreads } from '#common/threads/memory-threads';
import { createNbdServer } from '../nbd/server.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { MovableVolume } from '../threads/movable-volume.ts';
import { offerVolumeWorker } from '../threads/volume-worker.ts';
import { volumeExports } from '../volumes/nbd-exports.ts';
import { createVolumes } from '../volumes/volumes.ts';
import type { VolumesOptions } from '../volumes/volumes-options.ts';
import { MemoryStore } from './memory-store.ts';
import { Client } from './raw-nbd-client.ts';
import { testKeys } from './volumes-fixture.ts';

export interface Remains {
  readonly store: MemoryStore;
  readonly disk: MemoryDisk;
  readonly memory: MemoryKept;
}

export const smallSegments: BlockGatewaySettings = {
  ...defaultsOf(blockGatewaySettings),
  segmentBytes: 64 * 1024,
  segmentBuffersMax: 32,
  handshakeTimeoutMs: 600_000,
};

export function gatewayOn({ store, disk, memory }: Remains): VolumesOptions {
  return {
    tables: store.tables,
    blobs: store.blobs,
    disk,
    memory,
    folder: '/log',
    gateway: 'gateway-1',
    secret: Buffer.alloc(32, 5),
    keys: testKeys,
    settings: smallSegments,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
  };
}

export async function startThreadedGateway(changed: Partial<VolumesOptions> = {}) {
  const remains = { store: new MemoryStore(), disk: new MemoryDisk(), memory: new MemoryKept() };
  const options = { ...gatewayOn(remains), ...changed };
  // Messages overtake each other.
  const [main, ...others] = memoryThreads(3, (deliver) =>
    systemRandom.unit() < 0.5 ? queueMicrotask(deliver) : setImmediate(deliver),
  );
  if (main === undefined) throw new Error('there is a main thread');
  const utilizations = [0, 0, 0];
  const held = new Set<number>();
  const { tables, blobs, disk, clock, settings, log, observers, memoryBudget } = options;
  for (const threads of others)
    offerVolumeWorker({
      tables,
      blobs,
      disk,
      clock,
      settings,
      log,
      observers,
      memoryBudget,
      threads,
      joinMemory: () => remains.memory,
      utilization: () => utilizations[threads.self] ?? 0,
    });
  const volumes = await createVolumes({
    ...options,
    workers: {
      threads: main,
      hold: async (worker) => {
        held.add(worker);
        return () => void held.delete(worker);
      },
      utilization: () => utilizations[0] ?? 0,
    },
  });
  const folder = await mkdtemp(join(tmpdir(), 'pileus-nbd-'));
  const path = join(folder, 'nbd.sock');
  const nbd = createNbdServer({ ...options, net: systemNet, exports: volumeExports(volumes) });
  await nbd.listen({ path });
  return {
    ...remains,
    volumes,
    nbd,
    folder,
    utilizations,
    held,
    metrics: options.metrics,
    connect: (name: string, at = path) => Client.open(`nbd+unix:///${name}?socket=${at}`),
    movable(id: string): MovableVolume {
      const volume = volumes.routerParts.held.find(id);
      if (volume instanceof MovableVolume) return volume;
      throw new Error(`volume ${id} is not open`);
    },
    async close() {
      await nbd.close();
      await volumes.close();
      await rm(folder, { recursive: true, force: true });
    },
  };
}
