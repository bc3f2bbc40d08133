import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { SimulatedDevice } from '../../testing/simulated-device.ts';

const key = { id: 'a'.repeat(32), hash: 1 };
const content = seededRandom(2).bytes(300_001);

/** A store whose files are all in the page cache, and which has read the blob once. */
async function stored(bytes = content) {
  const world = new SimulatedDevice();
  const open = world.disk.open.bind(world.disk);
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    return { ...file, readCached: file.readNow };
  };
  const device = await world.open(seededRandom(1));
  await device.putBlob(key, [bytes], {});
  await device.readBlob(key, 0, 1);
  const isRight = (offset: number, length: number) =>
    device.readBlobNow?.(key, offset, length)?.equals(bytes.subarray(offset, offset + length));
  return { world, device, isRight };
}

test.each([content.length, 3000])('any range of %i bytes is read at once', async (size) => {
  const { device, isRight } = await stored(content.subarray(0, size));
  const random = seededRandom(3);
  for (let count = 0; count < 300; count++) {
    const offset = random.below(size);
    const lengthMax = Math.min(size - offset, count % 2 === 0 ? 10_000 : size);
    expect(isRight(offset, 1 + random.below(lengthMax))).toBe(true);
  }
  expect(isRight(size - 1, 2)).toBeUndefined();
  await device.close();
  expect(isRight(0, 1)).toBeUndefined();
});

test('a range that was missed is not kept in the read cache, where it would be missed again', async () => {
  const world = new SimulatedDevice();
  const open = world.disk.open.bind(world.disk);
  let reads = 0;
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const read: typeof file.read = (...range) => {
      reads++;
      return file.read(...range);
    };
    return { ...file, read, readCached: () => 0 };
  };
  const device = await world.open(seededRandom(1));
  const readsOfThird = async (id: string, isMissed: boolean) => {
    const blob = { id: id.repeat(32), hash: 1 };
    await device.putBlob(blob, [content], {});
    if (isMissed) expect(device.readBlobNow?.(blob, 0, 4096)).toBeUndefined();
    for (let count = 0; count < 3; count++) {
      reads = 0;
      await device.readBlob(blob, 0, content.length);
    }
    return reads;
  };
  expect([await readsOfThird('a', false), await readsOfThird('b', true)]).toEqual([0, 1]);
  await device.close();
});

test('damage is never returned, and a quarantine ends all reads', async () => {
  const { world, device, isRight } = await stored();
  expect(isRight(70_000, 100)).toBe(true);
  // The file begins with a header of 8 KiB.
  for (const at of [100_000, 200_000])
    await world.overwrite('/device/blobs/000000/0000000001.blob', 8192 + at);
  const damaged = [isRight(99_000, 4096), isRight(199_000, 4096), isRight(0, 150_000)];
  expect([isRight(0, 100), ...damaged]).toEqual([true, undefined, undefined, undefined]);
  await expect(device.readBlob(key, 99_000, 4096)).rejects.toMatchObject({ kind: 'corrupt' });
  await device.putBlob({ id: 'b'.repeat(32), hash: 2 }, [Buffer.alloc(1)], {});
  expect(isRight(0, 100)).toBeUndefined();
  await device.close();
});

test('a deleted blob is not read, and one with its ID and its slot has its own bytes', async () => {
  const { device, isRight } = await stored();
  expect(isRight(0, 4096)).toBe(true);
  await device.deleteBlob(key);
  expect(isRight(0, 4096)).toBeUndefined();
  const next = seededRandom(4).bytes(content.length);
  await device.putBlob(key, [next], {});
  expect(device.readBlobNow?.(key, 0, 4096)?.equals(next.subarray(0, 4096))).toBe(true);
  await device.close();
});
