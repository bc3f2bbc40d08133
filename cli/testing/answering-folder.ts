/** A fake of a running cloud, for tests of what a command does with its answers. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { recordProcess } from '#common/system/processes';
import { dataFolder, occupantPidFile } from '#membership/folder/data-folder';

export type Answer = (response: ServerResponse) => unknown;
export const line =
  (value: object): Answer =>
  (response) =>
    response.end(JSON.stringify(value));
export const failure = (code: string): Answer =>
  line({ failure: { kind: 'conflict', code, message: code } });

/** A data folder whose control socket gives these answers in turn. */
export async function folderThatAnswers(...answers: Answer[]) {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-answers-')));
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
