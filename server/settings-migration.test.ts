import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '#common';
import { dataFolder } from '#membership/folder/data-folder';
import { readSettings } from './settings.ts';
import { planChange } from './settings-file.ts';
import { migrateSettingsFiles } from './settings-migration.ts';

const golden = (name: string) =>
  fs.readFileSync(new URL(`golden/settings-${name}.yaml`, import.meta.url), 'utf8');
const [former, migrated] = [golden('former-names'), golden('migrated')];
const values = {
  proxy: { httpWorkers: 2, httpWorkersMin: 1 },
  cluster: { suspendMs: 2000, suspendMsMax: 20_000 },
  network: { tunnelNic: 'eth1' },
};

function folderWith(name: string) {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-settings-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.writeFileSync(folder.path(name), former);
  return { folder, path: folder.path(name) };
}

test.each(['settings.yaml', 'settings.local.yaml'])(
  'a start renames the settings in %s, and keeps comments and values',
  (name) => {
    const { folder, path } = folderWith(name);
    expect(readSettings(folder, {})).toMatchObject(values);
    migrateSettingsFiles(folder, silentLogger);
    expect(fs.readFileSync(path, 'utf8')).toBe(migrated);
    expect(readSettings(folder, {})).toMatchObject(values);
  },
);

test.each<[string, (path: string) => void]>([
  ['read-only', (path) => fs.chmodSync(path, 0o444)],
  [
    'a link',
    (path) => {
      fs.renameSync(path, `${path}.managed`);
      fs.symlinkSync(`${path}.managed`, path);
    },
  ],
  ['not replaceable', (path) => fs.symlinkSync('missing/draft', `${path}.new`)],
])('a file that is %s stays as it is, and applies', (_, prepare) => {
  const { folder, path } = folderWith('settings.yaml');
  prepare(path);
  migrateSettingsFiles(folder, silentLogger);
  expect(fs.readFileSync(path, 'utf8')).toBe(former);
  expect(readSettings(folder, {})).toMatchObject(values);
});

test.each(['cloud:\n  nativeChecksums: false\n', 'cloud.nativeChecksums: false\n'])(
  'a removed setting is dropped from %j',
  (text) => {
    const { folder, path } = folderWith('settings.yaml');
    fs.appendFileSync(path, text);
    expect(readSettings(folder, {})).toMatchObject(values);
    migrateSettingsFiles(folder, silentLogger);
    expect(fs.readFileSync(path, 'utf8')).not.toContain('nativeChecksums');
    expect(readSettings(folder, {})).toMatchObject(values);
  },
);

test('a setting that is stored under its former name can be unset', () => {
  const { folder } = folderWith('settings.yaml');
  planChange(folder, { 'network.tunnelNic': undefined }).store();
  expect(readSettings(folder, {})).toMatchObject({ ...values, network: { tunnelNic: '' } });
});
