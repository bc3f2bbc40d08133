import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { call } from '#server/operator/client';
import { failure, folderThatAnswers, line } from './testing/answering-folder.ts';

const done = line({ result: 'done' });

test.each([
  ['volume-export', { snapshot: 'monday' }],
  ['volume-backup', { passphrase: 'hush' }],
  ['volume-create', { raw: true }],
  ['volume-set', { snapshots: 'daily=7' }],
  ['bucket-list', { deletedProjects: true }],
] as const)('%s with %j is not sent to a release that would ignore it', async (name, args) => {
  const old = await folderThatAnswers(failure('no-such-call'), done);
  await expect(call(old, name, args)).rejects.toThrow(withCode('old-controller'));
  expect(await call(old, name)).toBe('done');
  const current = await folderThatAnswers(line({ result: '0.6.0' }), done);
  expect(await call(current, name, args)).toBe('done');
});
