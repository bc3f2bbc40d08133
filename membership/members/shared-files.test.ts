import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '#common';
import { readSettings } from '#server/settings';
import { dataFolder } from '../folder/data-folder.ts';
import { SharedFiles } from './shared-files.ts';

const shared = {
  'secrets/salt': btoa('salt'),
  'secrets/admin.json': btoa('{}'),
  'settings.yaml': btoa('cloud: {logLevel: warn, devices: 2}'),
  'ring/next-device': btoa('5'),
};

async function member() {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-shared-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  const files = new SharedFiles(folder, silentLogger, readSettings);
  await files.apply({}, shared);
  return {
    folder,
    files,
    read: (path: string) => fs.readFileSync(folder.path(path), 'utf8'),
    write: (path: string, text: string) => fs.writeFileSync(folder.path(path), text),
    edited: (isController = false) => files.scan(shared, { isController }).map(({ path }) => path),
  };
}

test('a changed or missing key is restored, and a new one is proposed', async () => {
  const { folder, read, write, edited } = await member();
  write('secrets/salt', 'other');
  write('secrets/volume-key-new', 'key');
  write('secrets/member.key', 'its own');
  fs.rmSync(folder.path('secrets/admin.json'));
  expect(edited()).toEqual(['secrets/volume-key-new']);
  expect(['secrets/salt', 'secrets/admin.json'].map(read)).toEqual(['salt', '{}']);
});

test('invalid settings stay on their machine', async () => {
  const { files, write, edited } = await member();
  write('settings.yaml', 'cloud: {logLevel: loud}');
  expect(edited()).toEqual([]);
  expect(files.refusals.join()).toContain('logLevel');
  write('settings.yaml', 'cloud: {logLevel: debug}');
  expect(edited()).toEqual(['settings.yaml']);
});

test('of two edits, the one that loses is kept', async () => {
  const { files, read, write } = await member();
  write('settings.yaml', 'mine');
  await files.apply(shared, { ...shared, 'settings.yaml': btoa('theirs') });
  expect(['settings.yaml', 'settings.yaml.conflict'].map(read)).toEqual(['theirs', 'mine']);
});

test("a controller's file is not reverted by the commit of its earlier content", async () => {
  const { files, read, write, edited } = await member();
  write('ring/next-device', '6');
  expect(edited(true)).toEqual(['ring/next-device']);
  write('ring/next-device', '7');
  await files.apply(shared, { ...shared, 'ring/next-device': btoa('6') });
  expect(read('ring/next-device')).toBe('7');
});

test('local settings override shared ones, and are not shared', async () => {
  const { folder, write, edited } = await member();
  write('settings.local.yaml', 'cloud: {logLevel: debug}');
  expect(readSettings(folder).cloud).toMatchObject({ logLevel: 'debug', devices: 2 });
  expect(edited()).toEqual([]);
});
