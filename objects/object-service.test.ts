import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from './create-service.ts';
import { objectServiceContract } from './object-service.contract.ts';
import { objectSettings } from './settings.ts';
import { createMemoryCluster } from './testing/memory-cluster.ts';

export const contractSettings = {
  ...defaultsOf(objectSettings),
  inlineBytesMax: 1_000,
  blobBytesMax: 65_536,
  bodyBufferBytes: 65_536,
  partBytesMin: 100,
  containerCacheMs: 0,
  blobDeleteDelayMs: 0,
};

objectServiceContract('over memory', async () => {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const service = createObjectService({
    tables: cluster.tables,
    blobs: cluster.blobs,
    clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings: contractSettings,
    soleCoordinator: true,
  });
  return {
    service,
    settledBlobs: async () => {
      await clock.advance(1000);
      return cluster.stored.size;
    },
    close: () => service.close(),
  };
});
