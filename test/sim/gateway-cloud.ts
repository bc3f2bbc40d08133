/** A real gateway over an in-memory cluster, for tests of the volume API. */
import type { KeyStore } from '#block-gateway';
import { checkBackup, deleteBackup } from '#block-gateway/backups';
import { snapshotBytes } from '#block-gateway/volume-bytes';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
  unlimitedMemory,
} from '#common';
import type { VolumeEngine } from '#core/volume';
import { compressSync, smallSettings } from '../../block-gateway/testing/engine-fixture.ts';
import type { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from '../../block-gateway/volumes/volumes.ts';

/** Returns the gateway and its adapter for the volume API. */
export async function gatewayOver(
  store: MemoryStore,
  keys?: KeyStore,
  { clock, random } = { clock: systemClock, random: systemRandom },
): Promise<{ readonly volumes: VolumesOfGateway; readonly gateway: VolumeEngine }> {
  const volumes = await createVolumes({
    tables: store.tables,
    blobs: store.blobs,
    disk: new MemoryDisk(),
    folder: '/log',
    clock,
    random,
    compress: compressSync,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    settings: smallSettings,
    gateway: 'gateway-1',
    secret: Buffer.alloc(32, 5),
    ...(keys === undefined ? {} : { keys }),
  });
  const gateway = Object.assign(Object.create(volumes) as VolumesOfGateway, {
    checkBackup,
    deleteBackup,
    contents: (volume: string, snapshot: string) => snapshotBytes(volumes, volume, snapshot),
  });
  return { volumes, gateway };
}
