/** A prune can take hours, and a restored copy of the cloud may take the target over meanwhile. */
import { expect, test } from 'vitest';
import { idsOf, keepMs, openSite, protectedSite } from '../testing/site.ts';

const draft = 'volume/backup/draft-1';

test.each([
  { when: 'never', left: [false, false] },
  { when: 'while it marks', left: [true, true] },
  { when: 'among the volumes', left: [false, true] },
])('a prune deletes no backup after a takeover: $when', async ({ when, left }) => {
  const site = await protectedSite();
  await site.work();
  await site.backUp();
  const [first] = await idsOf(site);
  const takeOver = () => openSite({ files: site.files, seed: 2 }).protect({ keepMs: 9 * keepMs });
  site.files.set(`volumes/${draft}`, Buffer.alloc(1));
  site.parts.volumes.prune = async ({ store }) => {
    if (when === 'among the volumes') await takeOver();
    await store.delete(draft);
  };
  await site.clock.advance(keepMs + 1);
  await site.protect();
  while (site.job.activity?.task !== 'prune') expect(await site.job.step(site.signal)).toBe('busy');
  if (when === 'while it marks') await takeOver();
  await site.work();
  expect([`backups/${first}`, `volumes/${draft}`].map((one) => site.files.has(one))).toEqual(left);
});

test('a takeover between the check and the deletion loses only what had expired', async () => {
  const site = await protectedSite();
  await site.put('shared', 'x'.repeat(5_000));
  await site.work();
  await site.backUp();
  const heir = openSite({ files: site.files, seed: 2 });
  // With the same blobs, its backup shares files of the generation that is being pruned.
  Object.assign(heir.parts, { objects: site.objects });
  const remove = site.store.delete;
  site.store.delete = async (name) => {
    site.store.delete = remove;
    await heir.protect({ keepMs: 9 * keepMs });
    await heir.work();
    await remove(name);
  };
  await site.clock.advance(keepMs + 1);
  await site.protect();
  await site.work();
  const ids = await idsOf(heir);
  expect(ids.map((id) => Number.parseInt(id, 10))).toEqual([2, 3, 4]);
  expect((await heir.work()).protection?.newest?.sentBytes).toBeLessThan(5_000);
  for (const id of ids)
    expect((await heir.call('backup-verify', { id, isFull: true })).damage.count).toBe(0);
});
