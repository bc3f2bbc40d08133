import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { readSettings } from './settings.ts';
import { editSettings } from './settings-file.ts';

let folder: DataFolder;
beforeEach(() => {
  folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'settings-')));
});
afterEach(() => fs.rmSync(folder.root, { recursive: true }));

const text = () => fs.readFileSync(folder.path('settings.yaml'), 'utf8');

test.each([
  ['empty', ''],
  ['with only a comment', '# mine\n'],
  ['with an empty section', '# mine\napi:\n'],
  ['with a dotted name', '# mine\napi.tls: false\n'],
  ['in flow style', '{ api: { tls: false } } # mine\n'],
  ['from Windows', '\ufeffapi:\r\n  tls: false # mine\r\n'],
])('a file %s is changed, and keeps its comment', (_, before) => {
  fs.writeFileSync(folder.path('settings.yaml'), before);
  expect(editSettings(folder, { 'api.tls': 'true' }).changed).toEqual(['api.tls']);
  expect(readSettings(folder).api.tls).toBe(true);
  expect(text().includes('# mine')).toBe(before.includes('# mine'));
  editSettings(folder, { 'api.tls': undefined });
  expect(readSettings(folder).api.tls).toBe(false);
});

test.each<Record<string, string>>([
  { 'api.tsl': 'true' },
  { 'api.acmePort': 'eighty' },
  { 'api.dashboard': 'false' },
  { 'cloud.replicas': '1' },
  { 'api.tls': 'true', 'api.certificateFile': '/nonexistent', 'api.keyFile': '/nonexistent' },
  { 'api.publicHost': 's3.example.org', 's3.websiteDomains': 'example.org' },
])('%j is refused, and the file stays', (values) => {
  fs.writeFileSync(folder.path('pileus.json'), '{}');
  fs.writeFileSync(folder.path('settings.yaml'), '# mine\n');
  fs.writeFileSync(folder.path('settings.local.yaml'), 'api: { dashboard: true }');
  const code = 'api.keyFile' in values ? 'bad-certificate' : 'bad-settings';
  expect(() => editSettings(folder, values)).toThrow(withCode(code));
  expect(text()).toBe('# mine\n');
});
