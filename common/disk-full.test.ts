import { writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { asDiskFull } from './disk.ts';

test('only the error of a full disk becomes a failure', async () => {
  const full = await writeFile('/dev/full', 'x').catch((error: unknown) => error);
  expect(asDiskFull(full, '/data')).toMatchObject({ kind: 'busy', code: 'disk-full' });
  const bug = new TypeError('undefined is not a function');
  expect(asDiskFull(bug, '/data')).toBe(bug);
});
