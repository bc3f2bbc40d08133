/** Replication and lifecycle rules treat a restored version as they treated its original. */
// @slow
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { type DeletionCandidate, replicaOfField, withVersioning } from '#objects';
import { testAccess } from './testing/memory-files.ts';
import { account, openSite, protectedSite, remove, type Site } from './testing/site.ts';

const stepMs = 1_000;
const refOf = async (site: Site) => ({ container: await site.open(), name: 'k' });
const versionsOf = async (site: Site) => {
  const found = [];
  for await (const one of site.objects.versions.list(await refOf(site))) found.push(one);
  return found;
};

/** `w` writes, `d` deletes, `h` hides as Swift does, and a digit rolls back to that version. */
async function backedUp(steps: string) {
  const site = await protectedSite({ isVersioned: true });
  const [{ objects }, ref] = [site.objects, await refOf(site)];
  const ids: string[] = [];
  for (const step of steps) {
    await site.clock.advance(stepMs);
    if (step === 'w') ids.push((await site.put('k', `v${ids.length}`)).info.versionId ?? '');
    else if (step === 'd') ids.push((await remove(site, 'k')).versionId ?? '');
    else if (step === 'h') await objects.delete(ref, { leaves: 'nothing' });
    else await objects.restore(ref, { versionId: ids[Number(step)] ?? '' });
  }
  await site.clock.advance(stepMs);
  await site.work();
  return { site, ids };
}

/** `early` runs before any version is copied. With `atMs` 0, the new cloud's clock is behind. */
async function restore(site: Site, atMs = 60_000, early?: (other: Site) => Promise<unknown>) {
  const other = openSite({ files: site.files, seed: 2 });
  await other.clock.advance(atMs);
  await other.call('backup-restore-bucket', { repository: testAccess, name: 'photos' });
  if (early !== undefined) {
    await early(other);
    expect(await versionsOf(other)).toHaveLength(1);
  }
  await other.clock.advance(10_000);
  return other;
}

const send = (to: Site, body: string, id = '') =>
  to.put('k', body, { system: { [replicaOfField]: id } });

test.each([60_000, 0])(
  'a repeated replica adds nothing, after a restore at %i ms',
  async (atMs) => {
    const { site, ids } = await backedUp('wdw');
    const before = await site.read();
    for (const one of [site, await restore(site, atMs)]) {
      await send(one, 'v0', ids[0]);
      const marker = await one.objects.objects.delete(await refOf(one), {
        replicaOf: ids[1] ?? '',
      });
      expect([marker.versionId, await one.read()]).toEqual([ids[1], before]);
    }
  },
);

test('an old replica that arrives during the restore takes its place', async () => {
  const { site, ids } = await backedUp('ww');
  const other = await restore(site, 60_000, (one) => send(one, 'v0', ids[0]));
  expect(await other.read()).toEqual(await site.read());
});

test('a version that is replicated after the restore ranks above older replicas', async () => {
  const { site, ids } = await backedUp('ww');
  for (const source of [site, await restore(site)]) {
    const destination = await protectedSite({ isVersioned: true });
    await send(destination, 'v0', ids[0]);
    await send(destination, 'v1', (await versionsOf(source))[0]?.order);
    expect(await destination.read()).toEqual(await site.read());
  }
});

test('a replica in the same cloud has the ID of the restored version', async () => {
  const { site, ids } = await backedUp('w');
  for (const one of [site, await restore(site)]) {
    const system = withVersioning({}, 'enabled');
    await one.objects.containers.create({ account, name: 'copy', system });
    const source = { ...(await refOf(one)), versionId: ids[0] ?? '' };
    await one.objects.versions.copy({ source, target: await one.open('copy'), system: () => ({}) });
    expect(await one.read('copy')).toEqual(await one.read());
  }
});

// The versions of a hidden key get new orders, and those in the other bucket may keep theirs.
test.each([
  ['photos', 60_000],
  ['copy', 60_000],
  ['photos', 0],
  ['copy', 0],
])('a change reaches its replica, if hidden in %s and restored at %i ms', async (hidden, atMs) => {
  const { site, ids } = await backedUp('ww');
  const system = withVersioning({}, 'enabled');
  await site.objects.containers.create({ account, name: 'copy', system });
  const replicate = async (one: Site, versionId: string, note: string) => {
    const [source, target] = [{ ...(await refOf(one)), versionId }, await one.open('copy')];
    await one.objects.versions.copy({ source, target, system: () => ({ note }) });
    return await one.objects.versions.find({ ...source, container: target });
  };
  for (const id of ids) await replicate(site, id, 'old');
  const ref = { container: await site.open(hidden), name: 'k' };
  await site.objects.objects.delete(ref, { leaves: 'nothing' });
  await site.backUp();
  const other = openSite({ files: site.files, seed: 2 });
  await other.clock.advance(atMs);
  for (const name of ['photos', 'copy'])
    await other.call('backup-restore-bucket', { repository: testAccess, name });
  await other.clock.advance(10_000);
  const before = await other.read('copy');
  const replica = await replicate(other, ids[0] ?? '', 'new');
  expect([replica?.info.system.note, await other.read('copy')]).toEqual(['new', before]);
});

test.each([60_000, 0])('a key that is deleted again at %i ms stays deleted', async (atMs) => {
  const { site } = await backedUp('w');
  await site.objects.containers.update(await site.open(), ({ system }) => ({
    system: withVersioning(system, 'suspended'),
  }));
  await remove(site, 'k');
  await site.backUp();
  const other = openSite({ files: site.files, seed: 2 });
  await other.clock.advance(atMs);
  await other.call('backup-restore-bucket', { repository: testAccess, name: 'photos' });
  for (const one of [site, other]) {
    const [{ objects }, ref] = [one.objects, await refOf(one)];
    await objects.delete(ref, { leaves: 'nothing' });
    await expect(objects.head(ref)).rejects.toThrow(withCode('object-missing'));
  }
});

test.each([60_000, 0])('a write during a restore at %i ms stays current', async (atMs) => {
  const { site } = await backedUp('ww');
  const other = await restore(site, atMs, (one) => one.put('k', 'new'));
  expect((await other.read()).map((line) => line.split(' ').at(-1))).toEqual(['new', 'v1', 'v0']);
});

// The backup follows the last step.
test.each([
  ['wwww', 0, 1],
  ['wwh', 1, 2],
  ['ww0', 1, 2],
  ['ww0w', 0, 4],
  ['ww0d', 0, 4],
  ['www1w', 0, 1],
  ['www012121212', 0, 12],
])('after %s, version %i is noncurrent from %i steps after its write', async (steps, at, age) => {
  const { site, ids } = await backedUp(steps);
  const other = await restore(site);
  const ages: number[] = [];
  const onlyIf = ({ noncurrentSinceUs = 0, info }: DeletionCandidate) => {
    ages.push(Math.round((noncurrentSinceUs - info.modifiedUs) / 1000 / stepMs));
    return true;
  };
  await other.objects.objects.delete(await refOf(other), { versionId: ids[at] ?? '', onlyIf });
  expect(ages).toEqual([age]);
});
