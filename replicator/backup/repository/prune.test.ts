// @slow
import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { openRepository } from '../cloud-parts.ts';
import type { CloudVolumes } from '../cloud-volumes.ts';
import { testAccess } from '../testing/memory-files.ts';
import {
  dataOf,
  idsOf,
  keepMs,
  largestOf,
  protectedSite,
  remove,
  restored,
} from '../testing/site.ts';
import { withCopies } from './index-files.ts';
import { manifestPath, readManifest } from './manifests.ts';
import { pathOf } from './repository.ts';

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

test('it deletes nothing if the index of a remaining backup is damaged', async () => {
  const site = await withExpiredBackup();
  for (const [name] of dataOf(site)) if (name.includes('/00000002-')) site.files.delete(name);
  const before = [...site.files.keys()];
  await site.protect();
  expect((await site.work()).problems).toEqual([
    expect.stringContaining('pruning'),
    expect.stringContaining('damaged files'),
  ]);
  expect([...site.files.keys()]).toEqual(expect.arrayContaining(before));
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
  expect((await site.backUp()).problems).toHaveLength(how === 'damaged' ? 1 : 0);
  expect(await idsOf(site)).toContain(first);
});

test.each(['unseen', 'seen once'])('a backup with damage %s displaces no other', async (how) => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  await site.clock.advance(1);
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  await remove(site, 'a');
  const [first = '', second = ''] = await idsOf(site);
  const [, bytes] = largestOf(site);
  bytes.reverse();
  if (how === 'seen once') {
    await site.call('backup-verify', { id: second, isFull: true });
    // Stands for a later sample that misses it.
    bytes.reverse();
    await site.call('backup-unprotect', {});
    await site.protect();
  }
  await site.clock.advance(keepMs + 1);
  expect((await site.backUp()).protection?.lossUs).toBeDefined();
  expect(await (await restored(site, first)).read()).toEqual(['a null true {} first']);
  for (let round = 0; round < 2; round++) {
    await site.clock.advance(keepMs + 1);
    expect((await site.backUp()).problems).toEqual([]);
  }
  expect(await idsOf(site)).toHaveLength(2);
});

test('damage in an older backup of a volume is a problem, and is repaired in an hour', async () => {
  const site = await protectedSite();
  let made = 0;
  Object.assign(site.parts.volumes, {
    findNext: async (_, after) => (after === '' ? { id: 'data', name: 'data' } : undefined),
    backUp: async () => ({ name: 'data', sizeBytes: 1, record: String(++made) }),
    verify: async (_, { record }) => {
      await site.clock.advance(1);
      // The sample of the third backup misses the data that it shares with the second.
      if (record === '2' && made > 2) throw new Failure('corrupt', 'backup-damaged', 'It is bad');
      return 1;
    },
  } satisfies Partial<CloudVolumes>);
  await site.work();
  await site.backUp();
  await site.clock.advance(keepMs + 1);
  expect((await site.backUp()).problems).toEqual([expect.stringContaining('damaged files')]);
  await site.clock.advance(3_600_000);
  expect((await site.work()).problems).toEqual([]);
  expect(await idsOf(site)).toHaveLength(4);
});

/** No sample reads an object, and the second backup has replaced one of two. */
async function withoutSamples() {
  const site = await protectedSite();
  site.objects.internals.context.random.unit = () => Number.POSITIVE_INFINITY;
  await site.put('a', 'first');
  await site.put('shared', 'y'.repeat(20_000));
  await site.work();
  const [shared] = largestOf(site);
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  await site.clock.advance(keepMs + 1);
  return { site, shared };
}

test.each([false, true])(
  'it reads all data that only newer backups have (damaged: %s)',
  async (isDamaged) => {
    const { site, shared } = await withoutSamples();
    const [first = ''] = await idsOf(site);
    if (isDamaged) largestOf(site)[1].reverse();
    const get = vi.spyOn(site.store, 'get');
    await site.backUp();
    expect((await idsOf(site)).includes(first)).toBe(isDamaged);
    expect(get.mock.calls.map(([name]) => name)).not.toContain(shared);
  },
);

test('it reads everything before it deletes a backup that is not an ancestor', async () => {
  const { site, shared } = await withoutSamples();
  const repository = openRepository(site.parts, testAccess);
  const first = await readManifest(repository, (await idsOf(site))[0] ?? '');
  const id = '00000001-00000000';
  await repository.writeJson(manifestPath(id), { ...first, summary: { ...first.summary, id } });
  site.files.get(shared)?.reverse();
  await site.backUp();
  expect(await idsOf(site)).toContain(id);
});

test.each([false, true])(
  'a long one lets a backup run (restore meanwhile: %s)',
  async (restores) => {
    const site = await withExpiredBackup();
    const [id = ''] = await idsOf(site);
    await site.call('backup-run', {});
    while (site.job.activity?.task !== 'prune') await site.job.step(site.signal);
    await site.clock.advance(3_600_001);
    await site.call('backup-run', {});
    await site.job.step(site.signal);
    expect(site.job.activity?.task).toBe('backup');
    if (restores) await site.call('backup-restore-bucket', { id, name: 'photos', to: 'old' });
    expect((await site.work()).problems).toEqual([]);
    // A prune that had started again would have deleted the second backup too.
    const left = (await idsOf(site)).map((one) => Number.parseInt(one, 10));
    expect(left).toEqual(restores ? [1, 2, 3, 4] : [2, 3, 4]);
  },
);

test.each([false, true])(
  'a long one gives up if that backup finds damage (damaged: %s)',
  async (isDamaged) => {
    const { site } = await withoutSamples();
    const [[first = ''], [pack, bytes]] = [await idsOf(site), largestOf(site)];
    await site.call('backup-unprotect', {});
    await site.protect();
    await site.call('backup-verify', { isFull: true });
    const get = vi.spyOn(site.store, 'get');
    const hasRead = () => get.mock.calls.some(([name]) => name === pack);
    while (!hasRead()) expect(await site.job.step(site.signal)).toBe('busy');
    expect(site.job.activity?.task).toBe('prune');
    if (isDamaged) bytes.reverse();
    await site.clock.advance(3_600_001);
    await site.backUp();
    expect((await idsOf(site)).includes(first)).toBe(isDamaged);
  },
);

test.each([0, 1])('an object and its copy each keep their data (damaged: %i)', async (half) => {
  const site = await protectedSite();
  site.objects.internals.context.random.unit = () => Number.POSITIVE_INFINITY;
  const [{ objects }, container] = [site.objects, await site.open()];
  await site.put('a', 'x'.repeat(50_000));
  const source = await objects.get({ container, name: 'a' });
  await objects.copy({ source, target: { container, name: 'b' } });
  await site.work();
  const [, pack] = largestOf(site);
  const at = (half * pack.length) / 2;
  pack.fill(0, at, at + 99);
  await site.backUp();
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  const { damage } = await site.call('backup-verify', { isFull: true });
  expect([(await idsOf(site)).length, damage.count]).toEqual([2, 1]);
});

test.each([false, true])('it reads a renamed object (copy damaged: %s)', async (isDamaged) => {
  const site = await protectedSite();
  site.objects.internals.context.random.unit = () => Number.POSITIVE_INFINITY;
  const [{ objects }, container] = [site.objects, await site.open()];
  const copyTo = async (name: string) => {
    const source = await objects.get({ container, name: 'a' });
    await objects.copy({ source, target: { container, name } });
  };
  await site.put('a', 'x'.repeat(50_000));
  await copyTo('c');
  await site.work();
  const [first = ''] = await idsOf(site);
  if (isDamaged) largestOf(site)[1].subarray(-99).fill(0);
  await copyTo('b');
  await remove(site, 'a');
  await site.backUp();
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect((await idsOf(site)).includes(first)).toBe(isDamaged);
});

test("it reads what an ancestor's lost index may have shared, and goes on", async () => {
  const { site, shared } = await withoutSamples();
  const [first = ''] = await idsOf(site);
  const { branches } = await readManifest(openRepository(site.parts, testAccess), first);
  for (const file of withCopies(branches[0]?.files ?? [])) site.files.delete(pathOf(file));
  const get = vi.spyOn(site.store, 'get');
  await site.backUp();
  expect(get.mock.calls.map(([name]) => name)).toContain(shared);
  expect(await idsOf(site)).not.toContain(first);
});
