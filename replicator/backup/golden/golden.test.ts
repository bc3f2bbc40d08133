import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { openRepository } from '../cloud-parts.ts';
import { IndexReader } from '../repository/index-reader.ts';
import { createRepository, unlock } from '../repository/key-file.ts';
import { getManifest } from '../repository/manifests.ts';
import { findWriter } from '../repository/writer.ts';
import { testAccess } from '../testing/memory-files.ts';
import { openSite } from '../testing/site.ts';

function goldenSite() {
  const text = fs.readFileSync(new URL('cloud-backup-1.json', import.meta.url), 'utf8');
  const { files, versions }: { files: [string, string][]; versions: string[] } = JSON.parse(text);
  const bytes = new Map(files.map(([name, one]) => [name, Buffer.from(one, 'base64')]));
  const site = openSite({ files: bytes, seed: 2 });
  return { ...site, versions, target: testAccess.target };
}

test('version 1 opens with its passphrase, also after the loss of one key file', async () => {
  const site = goldenSite();
  site.files.delete('key');
  await expect(unlock(site, ['another'])).rejects.toThrow(withCode('wrong-passphrase', 'set last'));
  const repository = await unlock(site, ['grüne Wiese']);
  await site.call('backup-restore-bucket', { repository, name: 'photos' });
  expect(await site.read()).toEqual(site.versions);
  const proof = await site.call('backup-verify', { repository, isFull: true });
  expect(proof).toMatchObject({ objects: 4, damage: { count: 0 } });
  const opened = openRepository(site.parts, repository);
  const { summary, branches } = await getManifest(opened, {});
  expect([await findWriter(opened), summary.epoch]).toEqual(['a1'.repeat(16), 'e1'.repeat(16)]);
  const carried: string[] = [];
  for await (const [key, { isCarried }] of new IndexReader(opened, branches).scan(''))
    if (isCarried) carried.push(key);
  expect(carried).toEqual([expect.stringContaining('secret')]);
});

test('no repository is created over other files', async () => {
  const site = goldenSite();
  const { random } = site.objects.internals.context;
  await expect(createRepository(site, { passphrase: 'p', cloudId: 'c', random })).rejects.toThrow(
    withCode('bad-backup-place'),
  );
});
