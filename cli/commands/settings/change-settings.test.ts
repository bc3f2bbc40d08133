import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { saveMemberId } from '#membership/folder/member-id';
import { readSettings } from '#server/settings';
import { failure, folderThatAnswers, line } from '../../testing/answering-folder.ts';
import { changeSettings } from './change-settings.ts';

test.each([
  ['needs-downtime', 'new', 'pileus restart --allow-downtime'],
  ['not-a-cluster', 'new', 'start it as before'],
  ['cannot-upgrade', '', 'were put back'],
])('a restart that is refused with %s leaves the value "%s"', async (code, region, words) => {
  const folder = await folderThatAnswers(line({ result: { warnings: [] } }), failure(code));
  saveMemberId(folder, '0123456789abcdef');
  const change = changeSettings({ data: folder.root, json: true }, { 's3.region': 'new' });
  await expect(change).rejects.toEqual(withCode(code, words));
  expect(readSettings(folder).s3.region).toBe(region);
});
