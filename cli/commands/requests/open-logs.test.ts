import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { version } from '#membership/version';
import { releaseHeader } from '#server/operator/release-check';
import { openRequestLogs } from './open-logs.ts';

test('a search goes on in the files while the cloud is down', async () => {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-requests-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.mkdirSync(folder.path('run'));
  const cloud = createServer((_, response) =>
    response.writeHead(200, { [releaseHeader]: version }).end('{"result":["m1","m2"]}\n'),
  );
  await new Promise<void>((listening) =>
    cloud.listen(folder.path('run', 'control.sock'), listening),
  );
  const logs = await openRequestLogs(folder);
  expect(await logs.others?.()).toEqual(['m2']);
  await new Promise((closed) => cloud.close(closed));
  const query = { stream: 'busy', filter: {}, limit: 1 } as const;
  expect(await logs.others?.()).toEqual([]);
  expect(await logs.search('m1', query)).toMatchObject({ records: [], isLast: true });
  await expect(logs.search('m2', query)).rejects.toThrow(withCode('not-running'));
});
