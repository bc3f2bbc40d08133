import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { dataFolder } from '../folder/data-folder.ts';
import { readCopiedFiles } from './machine-record.ts';

const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-machine-record-')));
afterAll(() => fs.rmSync(folder.root, { recursive: true }));

test("another user's files stop nothing, and a folder without its key is not copied", () => {
  fs.mkdirSync(folder.path('secrets'));
  for (const name of ['secrets/salt', 'compose.yaml', 'settings.yaml'])
    fs.writeFileSync(folder.path(name), 'a');
  const readFileSync = ((path: string, encoding: 'base64') => {
    if (!path.endsWith('.yaml')) return fs.readFileSync(path, encoding);
    throw Object.assign(new Error('permission denied'), { code: 'EACCES' });
  }) as typeof fs.readFileSync;
  const closed = { ...folder, files: { ...folder.files, readFileSync } };
  expect(readCopiedFiles(closed, { 'settings.yaml': 'Yg==' })).toEqual({
    'secrets/salt': 'YQ==',
    'settings.yaml': 'Yg==',
  });
  fs.rmSync(folder.path('secrets'), { recursive: true });
  expect(readCopiedFiles(folder, {})).toBeUndefined();
});
