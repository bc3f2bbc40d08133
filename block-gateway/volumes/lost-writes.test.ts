import { expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  MemoryKept,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { changeHead } from '../engine/head/head-row.ts';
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
      observers: noObservers,
      memoryBudget: unlimitedMemory,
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

test.each([
  ['local', 'another', true],
  ['local', 'the same', false],
  ['replicated', 'another', false],
] as const)(
  'a %s volume that was open, started on %s disk, has lost its log: %s',
  async (durability, which, isLost) => {
    const [{ tables, blobs }, clock] = [new MemoryStore(), new VirtualClock()];
    const start = (disk: MemoryDisk) =>
      createVolumes({
        ...{ tables, blobs, disk, clock, folder: '/log', gateway: 'gateway-1' },
        ...{
          settings: smallSettings,
          log: silentLogger,
          observers: noObservers,
          memoryBudget: unlimitedMemory,
          random: seededRandom(1),
        },
        metrics: createMetrics(),
      });
    const disk = new MemoryDisk();
    const killed = await start(disk);
    const { id } = await killed.create({ name: 'db', project: 'p', sizeBytes: 4096 });
    await killed.open(id);
    // As release 0.7 leaves the head.
    await changeHead(tables, id, (head) => ({ ...head, durability }));
    await (await start(which === 'another' ? new MemoryDisk() : disk)).closeIfLeft(id);
    const { lostLogs } = await start(new MemoryDisk());
    expect(await lostLogs.list()).toMatchObject(isLost ? [{ volumeId: id, name: 'db' }] : []);
    await lostLogs.accept(id);
    expect(await lostLogs.list()).toEqual([]);
  },
);
