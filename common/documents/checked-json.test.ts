import { expect, test } from 'vitest';
import { diskFailure, replaceWhole } from '../disk.ts';
import { type ErrnoName, systemError } from '../errno.ts';
import { MemoryDisk } from '../memory-disk.ts';
import { encodeCheckedJson, findCheckedJson } from './checked-json.ts';

test('a file with a bad sector counts as damaged, and other errors are reported', async () => {
  const disk = new MemoryDisk();
  const file = { folder: '/data', name: 'position', format: 'test 1' };
  await disk.makeDirectory(file.folder);
  await replaceWhole(disk, '/data/position', encodeCheckedJson(file.format, { step: 3 }));
  expect(await findCheckedJson(disk, file)).toEqual({ step: 3 });
  const open = disk.open.bind(disk);
  const failWith = (name: ErrnoName) => {
    disk.open = async (path, mode) => ({
      ...(await open(path, mode)),
      read: () => Promise.reject(diskFailure(systemError(name, 'read', path), path)),
    });
    return findCheckedJson(disk, file);
  };
  expect(await failWith('EIO')).toBeUndefined();
  await expect(failWith('ESTALE')).rejects.toMatchObject({ code: 'disk-error' });
});
