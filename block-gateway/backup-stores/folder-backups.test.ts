import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { folderBackups } from './folder-backups.ts';

test('a folder stores, returns and deletes backup objects, and refuses names outside it', async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-backups-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const store = folderBackups(root, seededRandom(1));
  await store.put('a/b', [Buffer.from('one'), Buffer.from('two')]);
  expect(String(await store.get('a/b'))).toBe('onetwo');
  const listings = await Promise.all(['', 'a/', 'b/'].map(store.list));
  expect(listings).toEqual([[{ name: 'a' }], [{ name: 'b', bytes: 6 }], []]);
  await store.delete('a/b');
  await store.delete('a/b');
  expect(fs.readdirSync(root)).toEqual([]);
  await expect(store.get('a/b')).rejects.toMatchObject({ code: 'backup-missing' });
  await expect(store.get('../c')).rejects.toMatchObject({ code: 'bad-backup' });
});
