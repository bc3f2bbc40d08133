import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { Sealer } from '#common/crypto/master-keys';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '../folder/data-folder.ts';
import { FolderKeys } from './folder-keys.ts';
import { listKeyFiles, pathOf } from './key-files.ts';
import { takeExportedKey } from './unlock-keys.ts';
import { parseWrappedKey, readKeyFile } from './vault.ts';

const keyOf = (byte: number) => Buffer.alloc(24, byte);
const lineOf = (...bytes: number[]) => bytes.map((byte) => keyOf(byte).toString('hex')).join('-');
const [salt, random] = [keyOf(7), seededRandom(1)];

function emptyFolder() {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-keys-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.mkdirSync(folder.path('secrets'));
  return folder;
}

test('the golden files open, the wrapped one only for processes with the handover key', () => {
  const folder = emptyFolder();
  fs.cpSync(new URL('golden', import.meta.url), folder.path('secrets'), { recursive: true });
  const open = (byte: number) =>
    new FolderKeys({ folder, salt, handoverKey: Buffer.alloc(32, byte) });
  const [main, worker, successor] = [open(1), open(1), open(2)];
  expect(worker.line()).toBe(lineOf(8, 7));
  const wrapped = main.locked().map((file) => parseWrappedKey(readKeyFile(folder, file)));
  expect(wrapped).toMatchObject([{ vault: { key: 'transit/pileus' } }]);
  main.handOver(lineOf(9, 8, 7), random);
  expect([worker.line(), successor.line()]).toEqual([lineOf(9, 8, 7), lineOf(8, 7)]);
  expect(fs.readFileSync(folder.path('run', 'master-keys'), 'latin1')).not.toContain(lineOf(9));
});

test('a key that is only prepared seals nothing', () => {
  const keys = new FolderKeys({ folder: emptyFolder(), salt, handoverKey: Buffer.alloc(32) });
  keys.handOver(lineOf(8, 7), random);
  expect(keys.chain('fresh')).toEqual([salt]);
});

test('another thread opens at once what was sealed under a new key', async () => {
  const folder = emptyFolder();
  const open = () => new Sealer(new FolderKeys({ folder, salt }), 'access keys', random);
  const [one, other] = [open(), open()];
  const before = one.seal('before');
  expect(String(other.open(before))).toBe('before');
  await takeExportedKey(folder, lineOf(8, 7));
  const after = one.seal('after');
  expect([before, after].map((message) => String(other.open(message)))).toEqual([
    'before',
    'after',
  ]);
  expect(new Sealer(salt, 'access keys', random).open(after)).toBeUndefined();
});

test('two replacements at once lose neither key, and all agree on the newest', () => {
  const folder = emptyFolder();
  const early = new FolderKeys({ folder, salt });
  for (const line of [lineOf(9, 7), lineOf(8, 7)]) {
    fs.writeFileSync(folder.path(pathOf(line, 'clear')), line);
    early.chain('fresh');
  }
  const chain = new FolderKeys({ folder, salt }).chain();
  expect([chain.length, chain.at(-1)]).toEqual([3, salt]);
  expect(early.chain()).toEqual(chain);
  const paths = listKeyFiles(folder).map(({ path }) => path);
  expect(early.findKeyOfRecord(paths)).toEqual(chain[0]);
  expect(early.findKeyOfRecord([pathOf(lineOf(5, 8, 7), 'wrapped')])).toBeUndefined();
});

test('a damaged file is refused, and the export repairs it', async () => {
  const folder = emptyFolder();
  fs.writeFileSync(folder.path(pathOf(lineOf(8, 7), 'clear')), lineOf(6, 7));
  const keys = new FolderKeys({ folder, salt });
  expect(() => keys.line()).toThrow(withCode('data-damaged'));
  await takeExportedKey(folder, lineOf(8, 7));
  expect(keys.line()).toBe(lineOf(8, 7));
});

test('an outdated export is named as such, and adds no file', async () => {
  const folder = emptyFolder();
  fs.cpSync(new URL('golden', import.meta.url), folder.path('secrets'), { recursive: true });
  for (const line of [lineOf(7), lineOf(8, 7)])
    expect(await takeExportedKey(folder, line)).toContain('outdated');
  expect(listKeyFiles(folder)).toHaveLength(2);
});
