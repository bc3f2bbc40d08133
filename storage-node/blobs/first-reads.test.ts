import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import { FirstReads } from './first-reads.ts';

test('a range is new only once, and the filter stays useful after any number of ranges', () => {
  const [reads, random] = [new FirstReads(), seededRandom(1)];
  let missed = 0;
  for (let blob = 0; blob < 50_000; blob++) {
    const hash = random.below(2 ** 32);
    for (const block of [0, 64, 128, 192]) if (!reads.add(hash, block)) missed += 1;
  }
  expect(missed).toBeLessThan(200_000 / 8);
  reads.add(1, 0);
  expect(reads.add(1, 0)).toBe(false);
});

test('the first read of a large range is direct, in whole pages, and verified', async () => {
  const world = new SimulatedDevice();
  const direct: number[] = [];
  const open = world.disk.open.bind(world.disk);
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    return {
      ...file,
      read: (target, position, how) => {
        if (how?.isDirect === true && path.endsWith('.blob')) direct.push(target.length);
        return file.read(target, position, how);
      },
    };
  };
  const device = await world.open(seededRandom(1), { directBytesMin: 4096 });
  const content = Buffer.alloc(600_000, seededRandom(2).bytes(10_007));
  const [key, damaged] = [1, 2].map((hash) => ({ id: `${hash}`.repeat(32), hash }));
  if (key === undefined || damaged === undefined) throw new Error('two keys are expected');
  for (const one of [key, damaged]) await device.putBlob(one, [content], {});
  expect((await device.readBlob(key, 0, 100_000)).equals(content.subarray(0, 100_000))).toBe(true);
  expect(direct).toEqual([]);
  for (let count = 0; count < 3; count++)
    expect((await device.readBlob(key, 5, 2 ** 22)).equals(content.subarray(5))).toBe(true);
  expect(direct[0]).toBe(602_112);

  for (const path of await world.disk.list('/device/blobs/000000'))
    await world.overwrite(`/device/blobs/000000/${path.name}`, 8192 + 599_000);
  await expect(device.readBlob(damaged, 0, 2 ** 22)).rejects.toMatchObject({ kind: 'corrupt' });
  await device.close();
});

test('the first read of a blob in the log is direct, aligned, and verified', async () => {
  const world = new SimulatedDevice();
  const direct: number[] = [];
  const open = world.disk.open.bind(world.disk);
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    return {
      ...file,
      readCached: () => 0,
      read: (target, position, how) => {
        if (how?.isDirect === true) direct.push(position % 4096, target.length % 4096);
        return file.read(target, position, how);
      },
    };
  };
  const settings = { directLog: true, ownFileBytesMin: 2 ** 20, logFileBytes: 2 ** 20 };
  const device = await world.open(seededRandom(1), settings);
  const content = Buffer.alloc(150_001, seededRandom(2).bytes(10_007));
  const key = { id: '1'.repeat(32), hash: 1 };
  const damaged = { id: '2'.repeat(32), hash: 2 };
  for (const one of [key, damaged]) await device.putBlob(one, [content], {});
  for (let count = 0; count < 2; count++)
    expect((await device.readBlob(key, 5, 2 ** 22)).equals(content.subarray(5))).toBe(true);
  expect(direct).toEqual([0, 0]);

  await world.overwrite('/device/log/00000001.log', 250_000);
  await expect(device.readBlob(damaged, 0, 2 ** 22)).rejects.toMatchObject({ kind: 'corrupt' });
  await device.close();
});
