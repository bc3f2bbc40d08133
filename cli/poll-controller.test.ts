import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { occupantPidFile } from '#membership/folder/data-folder';
import { pollController } from './poll-controller.ts';
import { type Answer, failure, folderThatAnswers, line } from './testing/answering-folder.ts';

const hangUp: Answer = (response) => response.destroy();

test('a wait survives a closed connection and a change of the controller', async () => {
  const folder = await folderThatAnswers(hangUp, failure('stale-term'), line({ result: [] }));
  expect(await pollController(folder, 'node-list')).toEqual([]);
});

test('any other failure ends it', async () => {
  const folder = await folderThatAnswers(failure('no-such-import'));
  await expect(pollController(folder, 'node-list')).rejects.toEqual(withCode('no-such-import'));
});

test('it ends when the cloud has stopped', async () => {
  const folder = await folderThatAnswers(hangUp);
  fs.rmSync(occupantPidFile(folder));
  await expect(pollController(folder, 'node-list')).rejects.toEqual(withCode('cloud-went-away'));
});
