/** What a restore asks of the target, how it meets an outage, and how it takes some keys only. */
// @slow
import { expect, test, vi } from 'vitest';
import { Failure, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { isImporting } from '#objects';
import { chunkBytes } from '../repository/bodies.ts';
import { testAccess } from '../testing/memory-files.ts';
import {
  account,
  idsOf,
  openSite,
  protectedSite,
  remove,
  restored,
  type Site,
} from '../testing/site.ts';
import { restoreBuckets, restoreVolumes } from './restore-cloud.ts';

const hourMs = 3_600_000;

/** The target goes away after the requests for which `isLast` holds, once. */
function withOutage({ store }: Site, isLast: (name: string) => boolean) {
  const { get } = store;
  const line = { isDown: false, hasFailed: false, served: [] as string[] };
  store.get = async (name, range) => {
    if (line.isDown) throw new Failure('unreachable', 'backup-target-away', 'The target is down');
    line.served.push(name);
    if (!line.hasFailed && isLast(name)) line.isDown = line.hasFailed = true;
    return await get(name, range);
  };
  return line;
}

test('small objects come back by their packs, and a listing goes on across leaves', async () => {
  const site = await protectedSite();
  // Long keys make the leaves short.
  const nameOf = (number: number) => `${String(number).padStart(4, '0')}${'-'.repeat(990)}`;
  const metadata = { filler: 'x'.repeat(7_000) };
  for (let number = 0; number < 600; number++)
    await site.put(nameOf(number), `body ${number}`, { metadata });
  await site.work();
  const other = await restored(site);
  const get = vi.spyOn(other.store, 'get');
  await other.clock.advance(10_000);
  expect(isImporting(await other.open())).toBe(false);
  const packs = get.mock.calls.filter(([, range]) => range !== undefined).map(([name]) => name);
  expect(new Set(packs).size).toBeGreaterThan(3);
  expect(packs).toEqual([...new Set(packs)]);
  expect(get.mock.calls.length).toBeLessThan(20);
  expect(await other.read()).toEqual(await site.read());
});

test('a bucket waits through an outage, and fetches no chunk twice', async () => {
  const site = await protectedSite();
  await site.put('large', seededRandom(1).bytes(5 * chunkBytes));
  await site.work();
  const other = await restored(site);
  const line = withOutage(other, (name) => name.endsWith('.0'));
  await other.clock.advance(hourMs / 6);
  expect(await other.call('backup-status', {})).toMatchObject({
    restoringBuckets: 1,
    isRestoreStuck: false,
  });
  line.isDown = false;
  await other.clock.advance(60_000);
  expect(isImporting(await other.open())).toBe(false);
  expect(line.served.filter((name) => /\.\d$/.test(name))).toHaveLength(5);
});

test('an outage fails no key, and is told from a restore that needs the operator', async () => {
  const site = await protectedSite();
  await site.put('small', 'body');
  await site.work();
  const other = await restored(site);
  const line = withOutage(other, (name) => name.startsWith('backups/'));
  await other.clock.advance(120_000);
  expect(await other.call('backup-status', {})).toMatchObject({
    problems: [expect.stringContaining('waits for the target: The target is down')],
    isRestoreStuck: false,
  });
  line.isDown = false;
  await other.clock.advance(20_000);
  expect(await other.call('backup-status', {})).toMatchObject({
    problems: [],
    restoringBuckets: 0,
  });
});

test('a volume waits through an outage, and goes on where it was', async () => {
  const site = await protectedSite();
  const packs = ['a', 'b', 'c'];
  Object.assign(site.parts.volumes, {
    findNext: async (_project, afterId) => (afterId ? undefined : { id: 'v', name: 'data' }),
    async backUp({ store }) {
      for (const name of packs) await store.put(name, [Buffer.from(name)]);
      return { name: 'data', sizeBytes: 512, record: '' };
    },
  } satisfies Partial<Site['parts']['volumes']>);
  await site.work();
  const other = openSite({ files: site.files, seed: 2 });
  other.parts.volumes.restore = async ({ store }) => {
    for (const name of packs) await store.get(name);
  };
  const order = { version: 1, access: testAccess, id: (await idsOf(site))[0] ?? '' } as const;
  await restoreBuckets(other.parts, order);
  await other.clock.advance(10_000);
  const line = withOutage(other, (name) => name === 'volumes/b');
  const restoring = restoreVolumes(other.parts, order, other.signal);
  await other.clock.advance(2 * hourMs);
  expect(await other.call('backup-status', {})).toMatchObject({
    problems: [expect.stringContaining('The target is down')],
    isRestoreStuck: false,
  });
  line.isDown = false;
  await other.clock.advance(20_000);
  await restoring;
  expect(line.served.filter((name) => name.startsWith('volumes/'))).toHaveLength(packs.length);
  expect(await other.call('backup-status', {})).toMatchObject({
    problems: [],
    restore: { volumesLeft: 0 },
  });
});

test('the contents are listed, and one key or prefix is restored with its versions', async () => {
  const site = await protectedSite({ isVersioned: true });
  for (const name of ['a', 'a', 'a/b', 'a/c/d', 'ab', 'b', 'gone']) await site.put(name, name);
  await remove(site, 'gone');
  await site.work();
  expect(await site.call('backup-content-list', {})).toMatchObject({
    buckets: [{ id: `${account}/photos`, name: 'photos' }],
    damage: [],
  });
  const keysOf = async (request: object) =>
    (await site.call('backup-object-list', { name: 'photos', ...request })).objects.map(
      ({ key }) => key,
    );
  expect(await keysOf({})).toEqual(['a', 'a/b', 'a/c/d', 'ab', 'b']);
  expect(await keysOf({ prefix: 'a/', marker: 'a/b' })).toEqual(['a/c/d']);
  expect(await keysOf({ name: `${account}/photos`, prefix: 'g', versions: true })).toEqual([
    'gone',
    'gone',
  ]);
  const all = await site.read();
  const cases = [
    ['key', { key: 'a' }, 'a '],
    ['prefix', { prefix: 'a/' }, 'a/'],
  ] as const;
  for (const [to, selection, start] of cases) {
    await site.call('backup-restore-bucket', { name: 'photos', to, ...selection });
    const wanted = all.filter((line) => line.startsWith(start));
    expect(await site.read(to)).toEqual(wanted);
    const other = site.objects.objects.get({ container: await site.open(to), name: 'ab' });
    await expect(other).rejects.toThrow(withCode('object-missing'));
    await site.clock.advance(10_000);
    expect(isImporting(await site.open(to))).toBe(false);
    expect(await site.read(to)).toEqual(wanted);
  }
  await expect(
    site.call('backup-restore-bucket', { name: 'photos', to: 'none', key: 'a/' }),
  ).rejects.toThrow(withCode('backup-missing', 'has no key a/'));
});
