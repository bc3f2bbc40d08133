/** The buckets of pins and images that an earlier release left are protected at the next start. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { markInternalContainers } from './blob-holds.ts';

test('both are marked as internal', async () => {
  const context = {
    clock: new VirtualClock(),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const objects = createObjectService({
    ...{ ...createMemoryCluster(seededRandom(1)), ...context, random: seededRandom(2) },
    ...{ settings: defaultsOf(objectSettings), deviceCount: () => 3 },
  });
  onTestFinished(() => objects.close());
  await objects.containers.create({ account: 'AUTH_s', name: 'volumes' });
  await objects.containers.create({ account: 'AUTH_s', name: 'images' });
  await markInternalContainers({ objects, serviceProject: async () => 's' });
  for (const name of ['volumes', 'images'])
    expect((await objects.containers.open('AUTH_s', name)).system).toHaveProperty('internal');
});
