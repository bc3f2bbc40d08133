import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import { blockBytes, sumsOf } from './block-sums.ts';
import { PageSums } from './page-sums.ts';

const key = { id: 'a'.repeat(32), hash: 1 };
const content = seededRandom(2).bytes(300_001);

async function stored() {
  const world = new SimulatedDevice();
  const device = await world.open(seededRandom(1));
  await device.putBlob(key, [content], {});
  const isRight = async (offset: number, length: number) =>
    (await device.readBlob(key, offset, length)).equals(content.subarray(offset, offset + length));
  return { world, device, isRight };
}

test('small reads return the same bytes before and after their pages are known', async () => {
  const { device, isRight } = await stored();
  const random = seededRandom(3);
  for (let count = 0; count < 500; count++)
    expect(await isRight(random.below(content.length), 1 + random.below(20_000))).toBe(true);
  expect(await isRight(300_000, 4096)).toBe(true);
  await device.close();
});

test('a known block is read by its pages, and damage in one of them is still found', async () => {
  const { world, device, isRight } = await stored();
  expect(await isRight(70_000, 100)).toBe(true);
  // The file begins with a header of 8 KiB.
  await world.overwrite('/device/blobs/000000/0000000001.blob', 8192 + 100_000);
  expect(await isRight(80_000, 4096)).toBe(true);
  await expect(isRight(99_000, 4096)).rejects.toMatchObject({ kind: 'corrupt' });
  await device.close();
});

const blob = { id: key.id, table: sumsOf(key.id, [content]) };

test('damage in any page of a range is found', () => {
  const sums = new PageSums(2 ** 20);
  sums.learn(blob, 0, content);
  const known = sums.find(blob, blockBytes - 5000, blockBytes + 9000);
  const pages = content.subarray(known?.from, known?.until);
  expect(known?.verify(pages)).toEqual(content.subarray(blockBytes - 5000, blockBytes + 9000));
  for (let at = 4095; at < pages.length; at += 4096) {
    const damaged = Buffer.from(pages);
    damaged.writeUInt8(damaged.readUInt8(at) ^ 1, at);
    expect(known?.verify(damaged)).toBeUndefined();
  }
});

test('a range is known only if each of its blocks was verified with its present checksum', () => {
  const sums = new PageSums(2 ** 20);
  sums.learn(blob, 0, content.subarray(0, blockBytes));
  expect(sums.find(blob, 0, blockBytes)).toBeDefined();
  expect(sums.find(blob, 0, blockBytes + 1)).toBeUndefined();
  expect(sums.find({ ...blob, table: Buffer.alloc(blob.table.length, 1) }, 0, 1)).toBeUndefined();
  // The complement of this checksum is the mark of an unknown block.
  const ones = { ...blob, table: Buffer.alloc(blob.table.length, 0xff) };
  expect(sums.find(ones, blockBytes, blockBytes + 1)).toBeUndefined();
});
