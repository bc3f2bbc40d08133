import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { blobHeaderBytes } from '../../blobs/blob-file.ts';
import { SimulatedDevice } from '../../testing/simulated-device.ts';
import { longWriteMemory } from './blob-writer.ts';

// A caller aborts the writer of a slow device, and may reuse the chunks once that returns.
test.each([100, 13_398, 300_000])(
  'a blob of %i bytes that is aborted at any point of its commit is complete or absent',
  async (length) => {
    const device = await new SimulatedDevice().open(seededRandom(1));
    let stored = 0;
    for (let turns = 0; turns < 100; turns++) {
      const key = { id: turns.toString(16).padStart(32, '0'), hash: 1 };
      const bytes = Buffer.alloc(length, 'whole');
      const writer = await device.openBlob(key, {});
      await writer.append([bytes]);
      const committing = Promise.allSettled([writer.commit()]);
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
      await writer.abort();
      bytes.fill(0);
      await committing;
      if ((await device.statBlob(key)) === undefined) continue;
      stored++;
      const found = await device.readBlob(key, 0, length);
      expect(found.equals(Buffer.alloc(length, 'whole'))).toBe(true);
    }
    expect(stored).toBeGreaterThan(0);
    await device.close();
  },
);

test.each([
  { announcedMib: 9, endsMib: [9] },
  { announcedMib: 64, sentMib: 5, endsMib: [64, 5] },
  { announcedMib: 3, endsMib: [] },
  { announcedMib: 0, sentMib: 2, endsMib: [] },
  { announcedMib: 8, endsMib: [], reserveBytes: 2 ** 40 - 2 ** 30 },
])('a blob announced with $announcedMib MiB is allocated up to $endsMib', async (row) => {
  const world = new SimulatedDevice();
  world.isHardDisk = true;
  const mebibyte = Buffer.alloc(2 ** 20);
  const endsMib: number[] = [];
  const allocate = async (position: number, bytes: number) =>
    void endsMib.push((position + bytes - blobHeaderBytes) / mebibyte.length);
  const open = world.disk.open.bind(world.disk);
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const truncate = (size: number) => file.truncate(size).then(() => allocate(0, size));
    return path.endsWith('.blob') ? { ...file, allocate, truncate } : file;
  };
  const device = await world.open(seededRandom(1), { reserveBytes: row.reserveBytes ?? 0 });
  const lengthHint = row.announcedMib * mebibyte.length;
  const writer = await device.openBlob({ id: 'a'.repeat(32), hash: 1 }, { lengthHint });
  for (let count = 0; count < (row.sentMib ?? row.announcedMib); count++)
    await writer.append([mebibyte]);
  await writer.commit();
  expect(endsMib).toEqual(row.endsMib);
  await device.close();
});

test('the writers of a hard disk gather within one limit, and return their share', async () => {
  const world = new SimulatedDevice();
  world.isHardDisk = true;
  const device = await world.open(seededRandom(1));
  const before = longWriteMemory.inUse;
  const writers = [];
  let released = 0;
  for (let at = 0; at < 40; at++) {
    const writer = await device.openBlob({ id: `${at}`.padStart(32, '0'), hash: 1 }, {});
    await writer.append([Buffer.alloc(32_768)], () => released++);
    await writer.append([Buffer.alloc(32_768)]);
    writers.push(writer);
  }
  expect(released).toBe(8 + Math.ceil(before / 2 ** 22));
  for (const [at, writer] of writers.entries()) await (at % 2 ? writer.commit() : writer.abort());
  expect(longWriteMemory.inUse).toBe(before);
  await device.close();
});

test.each([false, true])('uploads stop at the reserve; hard disk: %s', async (isHardDisk) => {
  const world = new SimulatedDevice();
  const chunk = Buffer.alloc(2 ** 19);
  const reserveBytes = 32 * chunk.length;
  world.isHardDisk = isHardDisk;
  world.disk.faults.capacityBytes = reserveBytes + 10 * chunk.length;
  const device = await world.open(seededRandom(1), { reserveBytes });
  const writers = [];
  for (let at = 0; at < 8; at++)
    writers.push(await device.openBlob({ id: `${at}`.padStart(32, '0'), hash: 1 }, {}));
  for (let round = 0; round < 6; round++)
    for (const writer of writers) {
      await writer.append([chunk]).catch((error) => expect(error.code).toBe('device-full'));
      await world.clock.advance(10);
    }
  await Promise.allSettled(writers.map((writer) => writer.commit()));
  expect((await world.disk.space()).freeBytes).toBeGreaterThan(reserveBytes - 2 * chunk.length);
  for (const writer of writers) await writer.abort();
  await device.close();
});

test.each([
  { kib: 1030, isFenced: true, isInLog: true },
  { kib: 2050, isFenced: true, isInLog: false },
  { kib: 1030, isFenced: false, isInLog: false },
])('a blob of $kib KiB (fenced: $isFenced) is in the log: $isInLog', async (row) => {
  const device = await new SimulatedDevice().open(seededRandom(1), { ownFileBytesMin: 2 ** 20 });
  const bytes = Buffer.alloc(row.kib * 1024, 'whole');
  const options = row.isFenced ? { fence: { scope: 'volume', epoch: 1 } } : {};
  const put = { id: 'a'.repeat(32), hash: 1 };
  const streamed = { id: 'b'.repeat(32), hash: 1 };
  await device.putBlob(put, [bytes], options);
  const writer = await device.openBlob(streamed, { ...options, lengthHint: bytes.length });
  await writer.append([bytes]);
  await writer.commit();
  for (const key of [put, streamed]) {
    // The positions of blob files begin at 2^48.
    expect(Number((await device.statBlob(key))?.position) < 2 ** 48).toBe(row.isInLog);
    expect(
      (await device.readBlob(key, 2 ** 20, 4096)).equals(bytes.subarray(2 ** 20, 2 ** 20 + 4096)),
    ).toBe(true);
  }
  await device.close();
});
