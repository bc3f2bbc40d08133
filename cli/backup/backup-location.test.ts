import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { openBackupLocation } from './backup-location.ts';

test.each([
  [`${import.meta.dirname}/absent`, 'absent does not exist'],
  [import.meta.dirname, 'backup is a folder, not a file'],
])('a backup that cannot be read is named with the cause', async (path, cause) => {
  const location = await openBackupLocation(path);
  await expect(Array.fromAsync(location.read())).rejects.toThrow(
    withCode('file-unreadable', cause),
  );
});

test.each([
  ['absent/backup', 'ENOENT'],
  ['folder', 'EISDIR'],
])('a backup that cannot be written to %s is named, and leaves no file', async (name, code) => {
  using scratch = fs.mkdtempDisposableSync(join(tmpdir(), 'backup-location-'));
  fs.mkdirSync(join(scratch.path, 'folder'));
  const location = await openBackupLocation(join(scratch.path, name));
  await expect(location.write(Readable.from([Buffer.from('backup')]))).rejects.toThrow(
    withCode('file-unwritable', `${name} cannot be written (${code})`),
  );
  expect(fs.readdirSync(scratch.path)).toEqual(['folder']);
});
