import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { recordProcess } from '#common/system/processes';
import { withCode } from '#common/testing/failures';
import { dataFolder, occupantPidFile } from '#membership/folder/data-folder';
import { pollController } from './poll-controller.ts';

type Answer = (response: ServerResponse) => unknown;
const line =
  (value: object): Answer =>
  (response) =>
    response.end(JSON.stringify(value));
const failure = (code: string) => line({ failure: { kind: 'conflict', code, message: code } });
const hangUp: Answer = (response) => response.destroy();

/** A data folder whose control socket gives these answers in turn. */
async function folderThatAnswers(...answers: Answer[]) {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-poll-')));
  fs.mkdirSync(folder.path('run'), { recursive: true });
  recordProcess(occupantPidFile(folder), process.pid);
  const server = createServer((_, response) => answers.shift()?.(response));
  await once(server.listen(folder.path('run', 'control.sock')), 'listening');
  onTestFinished(() => {
    server.close();
    fs.rmSync(folder.root, { recursive: true });
  });
  return folder;
}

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
