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
