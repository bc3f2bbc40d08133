import { expect, test } from 'vitest';
import { MemoryDisk, seededRandom, silentLogger } from '#common';
import { LogFiles } from './log-files.ts';

const openFiles = (disk: MemoryDisk) =>
  LogFiles.open({ disk, folder: '/log', fileBytes: 8192, filesMax: 1, log: silentLogger });

test('a log file that a killed process was creating survives a power loss once it is in use', async () => {
  const disk = new MemoryDisk();
  let left: MemoryDisk | undefined;
  disk.faults.before = (operation) => {
    if (operation === 'sync') left = disk.survivors();
  };
  await (await openFiles(disk)).acquire();
  if (left === undefined) throw new Error('no file was synced');
  const lent = await (await openFiles(left)).acquire();
  expect(lent?.file.path).toBe('/log/log-00001');

  for (let seed = 1; seed <= 10; seed++)
    expect(await left.crash(seededRandom(seed)).exists('/log/log-00001')).toBe(true);
});
