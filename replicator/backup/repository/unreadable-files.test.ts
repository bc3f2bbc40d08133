/** A target answers 503 for one file, and serves the others. */
import { expect, test } from 'vitest';
import { Failure, messageOf, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { openRepository } from '../cloud-parts.ts';
import type { CloudVolumes } from '../cloud-volumes.ts';
import { restoreBuckets, restoreVolumes } from '../restoring/restore-cloud.ts';
import { memoryFiles, testAccess } from '../testing/memory-files.ts';
import { dataOf, idsOf, openSite, protectedSite, type Site } from '../testing/site.ts';
import type { FileStore } from './file-store.ts';
import { withCopies, writeIndexFile } from './index-files.ts';
import { createRepository, hasRepository, unlock } from './key-file.ts';
import { manifestPath, readManifest } from './manifests.ts';
import { pathOf } from './repository.ts';

/** The files fail until they are written again, or removed from the result. */
function refuse(store: FileStore, ...names: string[]) {
  const [{ get, has, put }, refused] = [store, new Set(names)];
  const failure = new Failure('unreachable', 'backup-target-refused', 'HTTP 503');
  store.get = (name, range) => (refused.has(name) ? Promise.reject(failure) : get(name, range));
  store.has = (name) => (refused.has(name) ? Promise.reject(failure) : has(name));
  store.put = (name, chunks) => put(name, chunks).then(() => void refused.delete(name));
  return refused;
}

async function withBackup() {
  const site = await protectedSite();
  Object.assign(site.parts.volumes, {
    findNext: async (_, after) => (after === '' ? { id: 'v', name: 'v' } : undefined),
    backUp: ({ store }) =>
      store.put('pack', []).then(() => ({ name: 'v', sizeBytes: 1, record: '' })),
  } satisfies Partial<CloudVolumes>);
  await site.put('a', 'first');
  const id = (await site.work()).protection?.newest?.id ?? '';
  const heir = openSite({ files: site.files, seed: 2 });
  heir.parts.volumes.restore = async ({ store }) => void (await store.get('pack'));
  return { site, heir, order: { version: 1, access: testAccess, id } as const };
}

const indexCopiesOf = (site: Site) =>
  dataOf(site).flatMap(([name]) => (name.endsWith('.1') ? name : []));

test.each(['list', 'restore', 'backup', 'takeover'])('a manifest stops no %s', async (what) => {
  const { site, order } = await withBackup();
  const atMs = site.clock.latestUs() / 1000;
  await site.clock.advance(1000);
  await site.backUp();
  refuse(site.store, manifestPath((await site.backUp()).protection?.newest?.id ?? ''));
  if (what === 'restore')
    for (const choice of [
      { id: order.id, to: 'by-id' },
      { atMs, to: 'by-time' },
    ]) {
      await site.call('backup-restore-bucket', { name: 'photos', ...choice });
      expect(await site.read(choice.to)).toEqual(await site.read());
    }
  if (what === 'takeover') await site.protect();
  if (what === 'backup') expect((await site.backUp()).protection?.errors).toEqual([]);
  expect((await site.call('backup-list', {})).findIndex(({ summary }) => !summary)).toBe(2);
});

test.each(['draft', 'key', 'key.copy', 'writer'])('the file %s stops no backup', async (name) => {
  const { site } = await withBackup();
  refuse(site.store, name);
  if (name === 'writer') await site.protect();
  expect([(await site.backUp()).problems, (await idsOf(site)).length]).toEqual([[], 2]);
});

test('the copy of the key opens the backups', async () => {
  const place = { target: testAccess.target, store: memoryFiles(new Map()) };
  const options = { passphrase: 'a long passphrase', cloudId: '', random: seededRandom(1) };
  const access = await createRepository(place, options);
  const refused = refuse(place.store, 'key');
  expect(await hasRepository(place.store)).toBe(true);
  expect(await unlock(place, [options.passphrase])).toEqual(access);
  refused.add('key.copy');
  await expect(unlock(place, [options.passphrase])).rejects.toThrow(
    withCode('backup-target-refused'),
  );
});

test('a restore waits for one copy of the index, and needs no more', async () => {
  const { site, heir, order } = await withBackup();
  const copies = indexCopiesOf(site);
  const refused = refuse(heir.store, ...copies, ...copies.map((name) => name.slice(0, -2)));
  for (const part of [restoreBuckets, restoreVolumes]) {
    for (const name of copies) refused.add(name);
    await expect(part(heir.parts, order, heir.signal)).rejects.toThrow(withCode('backup-damaged'));
    for (const name of copies) refused.delete(name);
    await part(heir.parts, order, heir.signal);
  }
  expect([await heir.read(), (await heir.work()).problems]).toEqual([await site.read(), []]);
});

test.each([
  ['comes back', []],
  ['stays unreadable', [expect.stringContaining('left out volume v')]],
])('a restore waits an hour for a volume that %s', async (how, problems) => {
  const { heir, order } = await withBackup();
  await restoreBuckets(heir.parts, order);
  const refused = refuse(heir.store, 'volumes/pack');
  const attempt = () => restoreVolumes(heir.parts, order, heir.signal).catch(messageOf);
  for (let round = 0; round < 2; round++) {
    expect(await attempt()).toContain('503');
    await heir.clock.advance(1_900_000);
  }
  if (how === 'comes back') refused.clear();
  await attempt();
  expect(await heir.work()).toMatchObject({ problems, restore: { volumesLeft: 0 } });
});

test('a restore by time takes no older backup in place of an unreadable one', async () => {
  const { site } = await withBackup();
  await site.put('b', 'second');
  const id = (await site.backUp()).protection?.newest?.id ?? '';
  const refused = refuse(site.store, manifestPath(id));
  const request = { name: 'photos', to: 'back', atMs: site.clock.latestUs() / 1000 };
  const restore = () => site.call('backup-restore-bucket', request);
  await expect(restore()).rejects.toThrow(withCode('backup-damaged'));
  refused.clear();
  await restore();
  expect(await site.read('back')).toEqual(await site.read());
});

test.each([{}, { keepMs: 1e9 }])('a takeover with %o revives no older retention', async (plan) => {
  const { site, heir, order } = await withBackup();
  await site.protect({ keepMs: 1e9 });
  const refused = refuse(
    heir.store,
    manifestPath((await site.work()).protection?.newest?.id ?? ''),
  );
  const refusal = await heir.protect(plan).then(() => '', messageOf);
  refused.clear();
  if (refusal) await heir.protect();
  await heir.work();
  await heir.clock.advance(60_000);
  await heir.backUp();
  expect(await idsOf(heir)).toContain(order.id);
  expect(refusal.includes('--keep')).toBe(!('keepMs' in plan));
});

test('a name does not become unique while its namesake is unreadable', async () => {
  const { site, heir, order } = await withBackup();
  const repository = openRepository(site.parts, testAccess);
  const write = async (value: unknown) => [await writeIndexFile(repository, '00000001', value)];
  const last = 'block\0a\0u';
  const files = await write([[last, { volume: { name: 'v', sizeBytes: 1, record: '' } }]]);
  const next = 'block\0b\0w';
  const others = await write([[next, { volume: { name: 'v', sizeBytes: 1, record: '' } }]]);
  const branches = [
    {
      last: next,
      files: await write([
        { last, files },
        { last: next, files: others },
      ]),
    },
  ];
  const manifest = await readManifest(repository, order.id);
  await repository.writeJson(manifestPath(order.id), { ...manifest, branches });
  const restore = (name: string) =>
    heir.call('backup-restore-volume', { repository: testAccess, name, project: 'a' });
  await expect(restore('v')).rejects.toThrow(withCode('name-ambiguous'));
  refuse(heir.store, ...withCopies(files).map(pathOf));
  await expect(restore('v')).rejects.toThrow(withCode('backup-damaged'));
  await restore('w');
});
