// @slow
import { expect, test } from 'vitest';
import { openRepository } from '../cloud-parts.ts';
import { testAccess } from '../testing/memory-files.ts';
import { idsOf, keepMs, largestOf, protectedSite, remove, restored } from '../testing/site.ts';
import { manifestPath, readManifest } from './manifests.ts';

async function withExpiredBackup() {
  const site = await protectedSite();
  await site.put('gone', 'x'.repeat(50_000));
  await site.put('stays', 'y');
  await site.work();
  await remove(site, 'gone');
  await site.backUp();
  await site.clock.advance(keepMs + 1);
  return site;
}

test('it frees a pack that has little left, and spares files of others', async () => {
  const site = await withExpiredBackup();
  site.files.set('data/000/00000000.txt', Buffer.alloc(1));
  await site.backUp();
  expect(largestOf(site)[1].length).toBeLessThan(1_000);
  expect(site.files.has('data/000/00000000.txt')).toBe(true);
  expect(await (await restored(site)).read()).toEqual(await site.read());
});

test('it waits for a restore', async () => {
  const site = await withExpiredBackup();
  const [id = ''] = await idsOf(site);
  await site.call('backup-restore-bucket', { id, name: 'photos', to: 'old' });
  await site.backUp();
  expect(await site.read('old')).toHaveLength(2);
});

test('it keeps the state at the start of the retention, and the files that this shares', async () => {
  const site = await protectedSite();
  for (const name of ['a', 'b', 'c']) await site.put(name, name);
  for (let round = 0; round < 3; round++) await site.backUp();
  expect(await idsOf(site)).toHaveLength(3);
  await site.clock.advance(keepMs + 1);
  await site.put('d', 'd');
  expect((await site.backUp()).problems).toEqual([]);
  const ids = await idsOf(site);
  expect(ids.map((id) => Number.parseInt(id, 10))).toEqual([3, 4]);
  for (const id of ids)
    expect((await site.call('backup-verify', { id, isFull: true })).damage.count).toBe(0);
});

test("it keeps the files of a former controller's backup, which has an earlier parent", async () => {
  const site = await withExpiredBackup();
  const [parent = ''] = await idsOf(site);
  const repository = openRepository(site.parts, testAccess);
  const first = await readManifest(repository, parent);
  const id = '00000002-00000000';
  const late = { ...first, parent, summary: { ...first.summary, id } };
  await repository.writeJson(manifestPath(id), late);
  await site.backUp();
  expect(await idsOf(site)).not.toContain(parent);
  expect(await site.call('backup-verify', { id })).toMatchObject({
    objects: 2,
    damage: { count: 0 },
  });
});

test.each(['incomplete', 'damaged'])('an expired backup stays if the next is %s', async (how) => {
  const site = await withExpiredBackup();
  const [first, second = ''] = await idsOf(site);
  const repository = openRepository(site.parts, testAccess);
  const manifest = await readManifest(repository, second);
  manifest.summary.failures.count = 1;
  if (how === 'damaged') site.files.set(manifestPath(second), Buffer.alloc(99));
  else await repository.writeJson(manifestPath(second), manifest);
  expect((await site.backUp()).problems).toEqual([]);
  expect(await idsOf(site)).toContain(first);
});
