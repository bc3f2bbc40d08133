/** Damage is recorded in the cloud that found it, and only for its last target. */
import { expect, test } from 'vitest';
import { memoryFiles, testAccess } from '../testing/memory-files.ts';
import { idsOf, keepMs, largestOf, openSite, protectedSite, restored } from '../testing/site.ts';
import { manifestPath } from './manifests.ts';

/** The second backup was found damaged, and every later sample misses that. */
async function withKnownDamage() {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  const [pack, bytes] = largestOf(site);
  bytes.reverse();
  expect((await site.call('backup-verify', { isFull: true })).damage.count).toBe(1);
  bytes.reverse();
  await site.clock.advance(1);
  return { site, pack };
}

test.each([false, true])('an inherited backup displaces no other (paused: %s)', async (pauses) => {
  const { site } = await withKnownDamage();
  const [first] = await idsOf(site);
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.clock.advance(keepMs + 1);
  expect(await heir.protect()).toMatchObject({ problems: [], notes: [] });
  if (pauses) await heir.call('backup-unprotect', {}).then(() => heir.protect());
  await heir.work();
  expect(await (await restored(site, first)).read()).toEqual(['a null true {} first']);
  await heir.clock.advance(keepMs + 1);
  await heir.backUp();
  expect((await idsOf(heir)).map((id) => Number.parseInt(id, 10))).toEqual([3, 4]);
});

test("a backup that is dated in the new cloud's future is inherited too", async () => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  const [first] = await idsOf(site);
  await site.clock.advance(1000);
  await site.backUp();
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  await heir.clock.advance(keepMs + 2000);
  await heir.work();
  expect((await idsOf(heir))[0]).toBe(first);
});

test('damage that is found while the protection is off is not shared afterwards', async () => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(50_000));
  await site.work();
  await site.call('backup-unprotect', {});
  const [pack, bytes] = largestOf(site);
  bytes.reverse();
  await site.call('backup-verify', { isFull: true, repository: testAccess });
  bytes.reverse();
  await site.protect();
  await site.work();
  site.files.delete(pack);
  expect((await site.call('backup-verify', { isFull: true })).damage.count).toBe(0);
});

test('if the backup that repaired damage vanishes, the next has new files and a new number', async () => {
  const { site, pack } = await withKnownDamage();
  await site.backUp();
  site.files.delete(manifestPath((await idsOf(site)).at(-1) ?? ''));
  await site.backUp();
  site.files.delete(pack);
  expect((await site.call('backup-verify', { isFull: true })).damage.count).toBe(0);
  expect((await idsOf(site)).map((id) => Number.parseInt(id, 10))).toEqual([1, 2, 4]);
});

test('new backups are numbered after the inherited ones, also if those are gone', async () => {
  const { site } = await withKnownDamage();
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  for (const id of await idsOf(site)) site.files.delete(manifestPath(id));
  await heir.work();
  expect((await idsOf(heir)).map((id) => Number.parseInt(id, 10))).toEqual([3]);
});

test('a cloud that returns to a target sends everything again, once', async () => {
  const { site, pack } = await withKnownDamage();
  const { openStore } = site.parts;
  Object.assign(site.parts, { openStore: () => memoryFiles(new Map()) });
  await site.protect({ repository: { ...testAccess, id: 'other' } });
  Object.assign(site.parts, { openStore });
  await site.protect();
  expect((await site.work()).problems).toEqual([]);
  site.files.delete(pack);
  expect((await site.call('backup-verify', { isFull: true })).damage.count).toBe(0);
  expect((await site.backUp()).protection?.newest?.sentBytes).toBeLessThan(50_000);
});

test.each([false, true])('taking a target back is a takeover too (paused: %s)', async (pauses) => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  const [first] = await idsOf(site);
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  if (pauses) await site.call('backup-unprotect', {});
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  const [pack, bytes] = largestOf(site);
  bytes.reverse();
  expect((await heir.call('backup-verify', { isFull: true })).damage.count).toBe(1);
  bytes.reverse();
  await site.clock.advance(keepMs + 1);
  await site.protect();
  await site.work();
  site.files.delete(pack);
  const { damage } = await site.call('backup-verify', { isFull: true });
  expect([(await idsOf(site))[0], damage.count]).toEqual([first, 0]);
});

test.each([false, true])(
  'a target that was kept gets only changes (paused: %s)',
  async (pauses) => {
    const site = await protectedSite();
    await site.put('a', 'x'.repeat(50_000));
    await site.work();
    await site.clock.advance(1);
    if (pauses) await site.call('backup-unprotect', {});
    await site.protect();
    expect((await site.work()).protection?.newest?.sentBytes).toBeLessThan(50_000);
  },
);

test('volumes are sent in full after the target was taken back, and only then', async () => {
  const site = await protectedSite();
  await site.work();
  const released: string[] = [];
  const { volumes } = site.parts;
  volumes.findNext = async (_, after) => (after === '' ? { id: 'data', name: 'data' } : undefined);
  volumes.release = async (id) => void released.push(id);
  await site.protect();
  expect(released).toEqual([]);
  await openSite({ files: site.files, seed: 3 }).protect();
  await site.protect();
  expect(released).toEqual(['data']);
});

test('volumes are sent in full also if the cloud named another target in between', async () => {
  const site = await protectedSite();
  await site.work();
  await openSite({ files: site.files, seed: 3 }).protect();
  const released: string[] = [];
  const { volumes, openStore } = site.parts;
  volumes.findNext = async (_, after) => (after === '' ? { id: 'data', name: 'data' } : undefined);
  volumes.release = async (id) => void released.push(id);
  Object.assign(site.parts, { openStore: () => memoryFiles(new Map()) });
  await site.protect({ repository: { ...testAccess, id: 'other' } });
  Object.assign(site.parts, { openStore });
  await site.protect();
  expect(released).toEqual(['data']);
});
