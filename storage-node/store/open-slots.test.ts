import { expect, test } from 'vitest';
import { MemoryDisk, seededRandom } from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { openSlots } from './open-slots.ts';

const slotsOn = (disk: MemoryDisk) =>
  openSlots(
    { disk, folder: '/blobs', freeMax: 8, freeBytesMax: 2 ** 20, batch: 8, openMax: () => 8 },
    new MemoryIndex(),
    { clean: undefined, batch: 0 },
  );

test('a slot that a killed process was creating survives a power loss once it is taken', async () => {
  const disk = new MemoryDisk();
  let left: MemoryDisk | undefined;
  disk.faults.before = (operation) => {
    if (operation === 'syncDirectory') left = disk.survivors();
  };
  await (await slotsOn(disk)).take(100);
  if (left === undefined) throw new Error('no name was synced');
  const slots = await slotsOn(left);
  const path = slots.pathOf((await slots.take(100)).slot);

  for (let seed = 1; seed <= 10; seed++)
    expect(await left.crash(seededRandom(seed)).exists(path)).toBe(true);
});

test('a folder is removed with its last file, unless slots are still created in it', async () => {
  const disk = new MemoryDisk();
  const slots = await slotsOn(disk);
  const taken = [];
  while (taken.length < 3100) taken.push(await slots.take(100));
  for (const slot of taken) if (slot.slot !== 1500) await slots.release(slot, false);
  for (let step = 0; step < 4; step++) await slots.prune();
  expect((await disk.list('/blobs')).map(({ name }) => Number(name))).toEqual([1, 2, 3]);
});
