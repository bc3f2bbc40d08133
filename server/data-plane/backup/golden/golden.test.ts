import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import type { BackedUpVolume } from '#replicator/backup/cloud-volumes';
import { Repository } from '#replicator/backup/repository/repository';
import { contentOf, emptyCloud } from '../../../../block-gateway/testing/backup-fixture.ts';
import { memoryFiles, testAccess } from '../../../../replicator/backup/testing/memory-files.ts';
import { adapterOf } from '../testing/volume-adapter.ts';

test("an encrypted volume is restored from version 1 of a cloud's backup", async () => {
  const golden: { id: string; content: string; volume: BackedUpVolume; files: [string, string][] } =
    JSON.parse(fs.readFileSync(new URL('cloud-volume-1.json', import.meta.url), 'utf8'));
  const files = new Map<string, Buffer>(
    golden.files.map(([name, one]) => [name, Buffer.from(one, 'base64')]),
  );
  const store = new Repository(memoryFiles(files), testAccess.key, seededRandom(1)).volumeStore();
  const site = await emptyCloud();
  await adapterOf(site).restore({ store, signal: new AbortController().signal }, golden.volume);
  expect(await contentOf(site.volumes, golden.id)).toBe(golden.content);
});
