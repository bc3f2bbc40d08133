/** Which buckets vouch that none of their objects has a public ACL. */
import { expect, onTestFinished, test } from 'vitest';
import {
  createLogger,
  defaultsOf,
  noObservers,
  seededRandom,
  systemClock,
  unlimitedMemory,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { privateObjects } from './public-access.ts';

test('a bucket that is created beside members of an older release does not', async () => {
  const [clock, random] = [systemClock, seededRandom(1)];
  const { tables, blobs } = createMemoryCluster(random, clock);
  let isUpgraded = false;
  const objects = createObjectService({
    ...{
      tables,
      blobs,
      clock,
      random,
      log: createLogger({ level: 'error' }),
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    },
    settings: defaultsOf(objectSettings),
    allNotePublicAcls: () => isUpgraded,
  });
  onTestFinished(() => objects.close());
  const create = async (name: string) =>
    (await objects.containers.create({ account: 'a', name, system: privateObjects })).container;
  expect((await create('during')).system).toEqual({});
  isUpgraded = true;
  expect((await create('after')).system).toEqual(privateObjects);
});
