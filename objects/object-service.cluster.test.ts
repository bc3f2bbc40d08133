/** The object service over the real cluster client and memory devices. */

import {
  createMetrics,
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { createMemoryDevice } from '#storage-node';
import { createObjectService } from './create-service.ts';
import { objectServiceContract } from './object-service.contract.ts';
import { objectSettings } from './settings.ts';

const settings = {
  ...defaultsOf(objectSettings),
  inlineBytesMax: 1_000,
  blobBytesMax: 65_536,
  bodyBufferBytes: 65_536,
  partBytesMin: 100,
  containerCacheMs: 0,
  blobDeleteDelayMs: 0,
};

objectServiceContract('over a cluster of memory devices', async () => {
  const devices = [0, 1, 2].map(() => createMemoryDevice());
  const clock = new VirtualClock();
  const shared = {
    clock,
    random: seededRandom(4),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createCluster({
    ...shared,
    metrics: createMetrics(),
    ring: fixedPlacement([0, 1, 2]),
    devices: new Map(devices.map((device, number) => [number, device])),
    salt: seededRandom(3).bytes(16),
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
  });
  const service = createObjectService({ ...shared, ...cluster, settings, soleCoordinator: true });
  const countBlobs = async () => {
    const [first] = devices;
    return (await first?.listBlobs({ limit: 1_000 }))?.length ?? 0;
  };
  return {
    service,
    settledBlobs: async () => {
      await clock.advance(1000);
      return await countBlobs();
    },
    close: async () => {
      await service.close();
      await cluster.close();
    },
  };
});
