/** Full devices are a passing fault while the blobs of deleted objects are still queued. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { isReclaimingSpace } from '#quorum';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test('a body that would fit into the queued blobs is told to retry', async () => {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const parts = {
    ...cluster,
    clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  onTestFinished(() => service.close());
  const { container } = await service.containers.create({ account: 'AUTH_a', name: 'box' });
  const put = (length: number) =>
    service.objects.put({ container, name: 'key', body: Buffer.alloc(length), length });
  for (let turn = 0; turn < 2; turn++) await put(200_000);
  cluster.fault = () => {
    throw new Failure('busy', 'device-full', 'Full');
  };
  const mayRetry = (length: number) => put(length).then(() => 'stored', isReclaimingSpace);
  expect([await mayRetry(100_000), await mayRetry(300_000)]).toEqual([true, false]);
  await clock.advance(120_000);
  expect(await mayRetry(100_000)).toBe(false);
});
