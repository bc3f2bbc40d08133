/** Exactly which files a prune deletes. */
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { openRepository } from '../cloud-parts.ts';
import { testAccess } from '../testing/memory-files.ts';
import { dataOf, idsOf, largestOf, protectedSite, remove } from '../testing/site.ts';
import { type Manifest, manifestPath, readManifest } from './manifests.ts';
import { prune } from './prune.ts';
import { pathOf } from './repository.ts';

/** Only the first of two backups needs `pack`. */
async function start() {
  const site = await protectedSite();
  await site.put('gone', seededRandom(1).bytes(5_000));
  await site.work();
  const [pack] = largestOf(site);
  await remove(site, 'gone');
  await site.put('new', 'y');
  await site.backUp();
  const repository = openRepository(site.parts, testAccess);
  const [firstId = '', secondId = ''] = await idsOf(site);
  const first = await readManifest(repository, firstId);
  const second = await readManifest(repository, secondId);
  return {
    ...{ site, pack, first, second },
    async run(lateUs = 1, isStillRight = true) {
      const steps = prune(repository, {
        mayDisplace: ({ finishedUs }) => finishedUs < second.summary.finishedUs + lateUs,
        isStillRight: async () => isStillRight,
      });
      while (!(await steps.next()).done);
    },
    write: (id: string, manifest: Manifest) =>
      repository.writeJson(manifestPath(id), { ...manifest, summary: { ...manifest.summary, id } }),
  };
}

test('it deletes all unused files of earlier generations, once the retention has passed', async () => {
  const { site, pack, run } = await start();
  const strays = ['1a', '1b', '2c'].map(([generation, digit = '']) =>
    pathOf(`0000000${generation}-${digit.repeat(24)}`),
  );
  for (const path of strays) site.files.set(path, Buffer.alloc(1));
  await run(0);
  expect(dataOf(site).map(([path]) => path)).toEqual(expect.arrayContaining([pack, ...strays]));
  await run();
  expect([pack, ...strays].filter((path) => site.files.has(path))).toEqual(strays.slice(2));
});

test('it deletes nothing if its choice no longer holds', async () => {
  const { site, run } = await start();
  const before = [...site.files.keys()];
  await run(1, false);
  expect([...site.files.keys()]).toEqual(before);
});

test('it keeps the files of every leaf', async () => {
  const { site, pack, first, second, run, write } = await start();
  await write(second.summary.id, { ...second, branches: [...second.branches, ...first.branches] });
  await run();
  expect([await idsOf(site), site.files.has(pack)]).toEqual([[second.summary.id], true]);
});

test('it keeps the files of every backup whose parent it deletes', async () => {
  const { site, pack, first, run, write } = await start();
  await write('00000002-ffffffff', { ...first, parent: first.summary.id });
  await run();
  expect(await idsOf(site)).not.toContain(first.summary.id);
  expect(site.files.has(pack)).toBe(true);
});

test('it keeps the files of such a backup while its manifest cannot be read', async () => {
  const { site, pack, run } = await start();
  site.files.set(manifestPath('00000002-ffffffff'), Buffer.alloc(99));
  await run();
  expect(site.files.has(pack)).toBe(true);
});
