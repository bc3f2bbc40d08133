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
  await site.job.step(site.signal);
  expect(site.job.activity?.task).toBe('prune');
  if (when === 'while it marks') await takeOver();
  await site.work();
  expect([`backups/${first}`, `volumes/${draft}`].map((one) => site.files.has(one))).toEqual(left);
});
