/**
 * Blob files after a crash: startup is cheap, referenced files are safe, and strays are removed.
 */
import { expect, test, vi } from 'vitest';
import { MemoryDisk, seededRandom } from '#common';
import { Slots } from '../../blobs/slots.ts';
import { blobKeyText } from '../../index/keys.ts';
import { MemoryIndex } from '../../index/memory-index.ts';
import {
  CountedDevice,
  inFileBytes,
  keyOf,
  putBlobs,
  range,
  wrongBlobs,
} from '../../testing/counted-device.ts';
import { encodeBlobState } from '../blobs/blob-state.ts';
import { nextSlotKey } from '../ledger.ts';
import { StraySlots } from './stray-slots.ts';

const kept = range(10, 30);
const folder = '/device/blobs/000000';
const filesIn = async ({ disk }: CountedDevice) => (await disk.list(folder)).length;

/** Returns a killed device with ten freed slots and some unused ones. */
async function killed(): Promise<CountedDevice> {
  const world = new CountedDevice();
  const device = await world.open();
  await putBlobs(device, range(0, 30), inFileBytes);
  for (const at of range(0, 10)) await device.deleteBlob(keyOf(at));
  await world.clock.advance(1000);
  return await world.killed();
}

async function rest({ clock }: CountedDevice): Promise<void> {
  for (let step = 0; step < 10; step++) await clock.advance(1000);
}

test('startup reads neither blob entries nor files, and stray files are removed later', async () => {
  const world = await killed();
  const scan = vi.spyOn(world.index, 'scan');
  const device = await world.open();
  expect(scan.mock.calls.filter(([{ from }]) => from.startsWith('b'))).toEqual([]);
  expect(world.calls.open.filter((path) => path.endsWith('.blob'))).toEqual([]);
  expect(world.calls.list).not.toContain('/device/blobs');
  await rest(world);
  expect(await filesIn(world)).toBe(kept.length);
  expect(await wrongBlobs(device, kept, inFileBytes)).toEqual([]);
});

test('the search for stray files resumes after a clean close', async () => {
  const world = await killed();
  await (await world.open()).close();
  expect(await filesIn(world)).toBeGreaterThan(kept.length);
  await world.open();
  await rest(world);
  expect(await filesIn(world)).toBe(kept.length);
});

test.each(['this release', 'an earlier release', 'nobody'])(
  'the slot of a lost file is not reused while a blob refers to it, with an index of %s',
  async (writer) => {
    const world = await killed();
    if (writer === 'nobody') await world.index.wipe();
    else if (writer !== 'this release')
      await world.index.apply(new Map([[nextSlotKey, undefined]]));
    for (const { name } of await world.disk.list(folder))
      await world.disk.remove(`${folder}/${name}`);
    const device = await world.open();
    await putBlobs(device, range(100, 140), inFileBytes);
    for (const at of kept) await device.deleteBlob(keyOf(at));
    await putBlobs(device, range(140, 160), inFileBytes);
    await rest(world);
    expect(await wrongBlobs(device, range(100, 160), inFileBytes)).toEqual([]);
  },
);

test('no slot in use is handed out after an earlier release has written in between', async () => {
  const world = await killed();
  await world.index.apply(new Map([[nextSlotKey, '3']]));
  const device = await world.open();
  await putBlobs(device, range(100, 140), inFileBytes);
  await rest(world);
  expect(await wrongBlobs(device, [...kept, ...range(100, 140)], inFileBytes)).toEqual([]);
});

test('blobs that are deleted and written during the scan keep their files', async () => {
  const world = await killed();
  const scan = world.index.scan.bind(world.index);
  const { promise: written, resolve } = Promise.withResolvers<void>();
  // Hook in after the scan's last page, just before the removal.
  world.index.scan = async (...values) => {
    const page = await scan(...values);
    if (values[0].from.startsWith('b') && page.entries.length === 0) await written;
    return page;
  };
  const device = await world.open();
  await rest(world);
  for (const at of range(10, 20)) await device.deleteBlob(keyOf(at));
  await putBlobs(device, range(100, 130), inFileBytes);
  resolve();
  await rest(world);
  expect(await wrongBlobs(device, [...range(20, 30), ...range(100, 130)], inFileBytes)).toEqual([]);
  expect(await filesIn(world)).toBeLessThanOrEqual(40 + 12);
});

test('nothing is removed when the index has lost an entry', async () => {
  const world = await killed();
  const files = await filesIn(world);
  await world.index.apply(new Map([[blobKeyText(keyOf(15)), undefined]]));
  await world.open();
  await rest(world);
  expect(await filesIn(world)).toBe(files);
});

test('more slots than the bitmap holds are checked range by range', async () => {
  const [disk, index, random] = [new MemoryDisk(), new MemoryIndex(), seededRandom(1)];
  const options = {
    disk,
    folder: '/blobs',
    freeMax: 0,
    freeBytesMax: 0,
    batch: 8,
    openMax: () => 8,
  };
  const slots = new Slots(options, { nextSlot: 5000, free: [], strayBelow: 5000 });
  const numbers = [1, 1023, 1024, 2047, 2048, 2049, 4096, 4999, 5000];
  const named = numbers.filter((slot) => slot < 5000 && random.below(2) === 0);
  for (const slot of numbers) {
    await disk.makeDirectory(slots.pathOf(slot).replace(/\/[^/]*$/, ''));
    await disk.open(slots.pathOf(slot), 'create');
  }
  const blob = { length: 0, lost: false, recordLength: 0, bodyAt: 0, file: 1, offset: 0 };
  for (const slot of named) {
    const name = blobKeyText(keyOf(slot));
    await index.apply(
      new Map([[name, encodeBlobState(name, { ...blob, slot, table: Buffer.alloc(0) })]]),
    );
  }
  const onIndexDamage = () => expect.unreachable();
  const strays = new StraySlots({ index, slots, blobFileBytes: 0, onIndexDamage, slotsMax: 2048 });
  while (!strays.isDone) await strays.step();
  const left = await Promise.all(range(0, 5).map((number) => slots.list(number)));
  expect([left.flat(), slots.strayBelow]).toEqual([[...named, 5000], 0]);
});
