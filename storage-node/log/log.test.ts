import { expect, test } from 'vitest';
import { type Disk, type DiskFile, MemoryDisk, readWhole, seededRandom } from '#common';
import { Log, logHeaderBytes } from './log.ts';

const aheadBytes = 8192;

/** Zeroes reach the file only when the test says so, as in a thread that was slow to start. */
function withLateZeroes(disk: MemoryDisk, released: Promise<void>): Disk {
  const open = disk.open.bind(disk);
  const late =
    (write: DiskFile['write']): DiskFile['write'] =>
    async (chunks, position) => {
      if (chunks.every((chunk) => chunk.every((byte) => byte === 0))) await released;
      await write(chunks, position);
    };
  disk.open = async (path, mode) => {
    const file = await open(path, mode);
    return { ...file, write: late(file.write), writeSynced: late(file.writeSynced) };
  };
  return disk;
}

function openLog(disk: Disk): Promise<Log> {
  const deviceId = '0'.repeat(32);
  return Log.open({ disk, folder: '/log', deviceId, fileBytes: 65_536, aheadBytes });
}

test('zeroes that are on their way do not land on a later group', async () => {
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const log = await openLog(withLateZeroes(new MemoryDisk(), released));
  await log.append(Buffer.alloc(64, 'first'));
  const group = Buffer.alloc(aheadBytes / 4, 'second');
  const appended = log.append(group);
  await new Promise(setImmediate);
  release();
  const { file, offset } = await appended;
  await new Promise(setImmediate);
  const found = Buffer.alloc(group.length);
  log.find(file)?.file.readNow(found, offset);
  expect(found.equals(group)).toBe(true);
});

test('a group that a killed process left unsynced is safe once the log goes on', async () => {
  const disk = new MemoryDisk();
  const group = Buffer.alloc(64, 'left');
  const log = await openLog(disk);
  let [isBegun, isWritten] = [false, false];
  disk.faults.before = (operation) => {
    if (operation === 'sync' && isWritten) throw new Error('killed');
    if (operation === 'syncDirectory') isBegun = true;
    if (operation === 'write') isWritten = isBegun;
  };
  await expect(log.append(group)).rejects.toThrow('killed');
  const left = disk.survivors();
  await (await openLog(left)).resume(logHeaderBytes + group.length);
  for (let seed = 0; seed < 10; seed++) {
    const found = await readWhole(left.crash(seededRandom(seed)), '/log/00000001.log', 65_536);
    expect(found.subarray(logHeaderBytes).equals(group)).toBe(true);
  }
});

test('a file whose name a killed process left unsynced is safe once the log goes on', async () => {
  const disk = new MemoryDisk();
  let left: MemoryDisk | undefined;
  disk.faults.before = (operation) => {
    if (operation === 'syncDirectory') left = disk.survivors();
  };
  await (await openLog(disk)).append(Buffer.alloc(64, 'first'));
  if (left === undefined) throw new Error('no name was synced');
  const log = await openLog(left);
  await log.resume(logHeaderBytes);
  await log.append(Buffer.alloc(64, 'second'));

  for (let seed = 1; seed <= 10; seed++)
    expect((await openLog(left.crash(seededRandom(seed)))).numbers()).toEqual([1]);
});
