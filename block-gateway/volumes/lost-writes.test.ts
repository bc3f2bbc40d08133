import { expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  MemoryKept,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes } from './volumes.ts';

test.each([true, false])('a start names the open volumes if memory was lost (%s)', async (is) => {
  const [{ tables, blobs }, disk, clock] = [
    new MemoryStore(),
    new MemoryDisk(),
    new VirtualClock(),
  ];
  const start = (wasLost: boolean) =>
    createVolumes({
      tables,
      blobs,
      disk,
      clock,
      memory: Object.assign(new MemoryKept(), { wasLost }),
      folder: '/log',
      gateway: 'gateway-1',
      settings: smallSettings,
      log: silentLogger,
      random: seededRandom(1),
      metrics: createMetrics(),
    });
  const killed = await start(true);
  expect(killed.lostWrites).toBeUndefined();
  const { id } = await killed.create({ name: 'open', project: 'p', sizeBytes: 4096 });
  await killed.open(id);
  const deleted = await killed.create({ name: 'deleted', project: 'p', sizeBytes: 4096 });
  (await killed.open(deleted.id)).release();
  await killed.delete(deleted.id);
  expect((await start(is)).lostWrites?.volumes).toEqual(is ? [id] : undefined);
});
