// @needs root
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataFolder } from '#membership/folder/data-folder';
import { withSharedScratch } from './scratch.ts';

test("the cloud's user can export into the scratch folder of root's backup", async () => {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-scratch-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.writeFileSync(folder.path('pileus.json'), '');
  fs.chownSync(folder.path('pileus.json'), 1234, 5678);
  const scratch = await withSharedScratch(folder, async (path) => fs.statSync(path));
  for (const { uid, gid, mode } of [scratch, fs.statSync(folder.path('run'))])
    expect([uid, gid, mode & 0o777]).toEqual([1234, 5678, 0o700]);
  expect(fs.readdirSync(folder.path('run'))).toEqual([]);
});
