import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { folderBackups } from './folder-backups.ts';

test('a folder stores, returns and deletes backup objects, and refuses names outside it', async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-backups-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const store = folderBackups(root);
  await store.put('a/b', [Buffer.from('one'), Buffer.from('two')]);
  expect(String(await store.get('a/b'))).toBe('onetwo');
  await store.delete?.('a/b');
  await store.delete?.('a/b');
  await expect(store.get('a/b')).rejects.toMatchObject({ code: 'backup-missing' });
  await expect(store.get('../c')).rejects.toMatchObject({ code: 'bad-backup' });
});
