import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test("an uncached container's row is read once, whether it is opened or resolved", async () => {
  const cluster = createMemoryCluster(seededRandom(3));
  const start = (seed: number) =>
    createObjectService({
      tables: cluster.tables,
      blobs: cluster.blobs,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      soleCoordinator: true,
      clock: new VirtualClock(),
      random: seededRandom(seed),
      settings: defaultsOf(objectSettings),
    }).containers;
  await start(4).create({ account: 'a', name: 'box' });
  const read: string[] = [];
  cluster.fault = (operation) => read.push(operation);
  await start(5).resolve('box', 'a');
  expect(read).toEqual(['get']);
  await start(6).open('a', 'box');
  expect(read).toEqual(['get', 'get']);
});
