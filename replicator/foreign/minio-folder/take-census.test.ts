// @slow
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Drive } from './drive.ts';
import { folderConfiguration } from './folder-configuration.ts';
import { FolderSource } from './folder-source.ts';

async function unpack() {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-census-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'golden/drive.tar.gz'), '-C', root]);
  const minio = folderConfiguration(new Drive(root));
  const buckets = await minio.buckets();
  return { root, census: () => minio.census(buckets) };
}

test('a folder that MinIO wrote has only the keys and versions that the reader lists', async () => {
  const { root, census } = await unpack();
  const { buckets, others } = await census();
  expect([buckets.size, others]).toEqual([4, { count: 0, examples: [] }]);
  const range = { prefix: '', delimiter: '', marker: '', versions: true, limit: 1_000 };
  for (const [bucket, count] of buckets) {
    const names: unknown[] = [];
    for await (const page of new FolderSource(new Drive(root), bucket).list(range))
      names.push(...page.map(({ name }) => name));
    expect(count, bucket).toEqual({ keys: new Set(names).size, versions: names.length });
  }
});

test('large folders and large objects among small ones are listed and counted', async () => {
  const { root, census } = await unpack();
  const before = (await census()).buckets.get('site')?.keys ?? 0;
  const meta = fs.readFileSync(join(root, 'site/empty/xl.meta'));
  const keys = ['m/a', 'm/b', 'm/c', ...Array.from({ length: 120 }, (_, n) => `m/d/${100 + n}`)];
  for (const key of keys) {
    fs.mkdirSync(join(root, 'site', key), { recursive: true });
    // Bytes after the inline data are ignored.
    const padding = Buffer.alloc(key === 'm/c' ? 2 ** 20 : 0);
    fs.writeFileSync(join(root, 'site', key, 'xl.meta'), Buffer.concat([meta, padding]));
  }
  const range = { prefix: 'm/', delimiter: '', marker: '', versions: false, limit: 1_000 };
  const listed: string[] = [];
  for await (const page of new FolderSource(new Drive(root), 'site').list(range))
    for (const one of page) if (one.prefix === undefined && one.etag !== '') listed.push(one.name);
  expect(listed).toEqual(keys);
  expect((await census()).buckets.get('site')?.keys).toBe(before + keys.length);
});

test('every other entry is named', async () => {
  const { root, census } = await unpack();
  const [part = ''] = fs.globSync('*/**/part.1', { cwd: root });
  const files = [
    'notes.txt',
    'photos/2021/wedding.jpg',
    'photos/xl.meta',
    'photos/a__XLDIR__/b/xl.meta',
    'photos/logs.txt/more',
    `${part}00`,
  ];
  for (const file of [...files, 'My_Files/a', '.pileus/pileus.json']) {
    fs.mkdirSync(dirname(join(root, file)), { recursive: true });
    fs.writeFileSync(join(root, file), 'the only copy');
  }
  fs.symlinkSync('nowhere', join(root, 'photos/link'));
  const { others } = await census();
  expect(others?.examples.sort()).toEqual([...files, 'My_Files', 'photos/link'].sort());
});
