/** The backup job with real volumes: what it asks of the target, and which state it takes. */
// @slow
import { assert, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { openRepository } from '#replicator/backup/cloud-parts';
import { IndexReader } from '#replicator/backup/repository/index-reader';
import { getManifest } from '#replicator/backup/repository/manifests';
import { volumesOf } from '#replicator/backup/restoring/contents';
import {
  backupFixture,
  contentOf,
  emptyCloud,
} from '../../../block-gateway/testing/backup-fixture.ts';
import { testAccess, withBallast } from '../../../replicator/backup/testing/memory-files.ts';
import { idsOf, keepMs, openSite, type Site } from '../../../replicator/backup/testing/site.ts';
import { adapterOf } from './testing/volume-adapter.ts';

const dayMs = 86_400_000;

async function protectedCloud(servers = (): string[][] => []) {
  const source = await backupFixture({ project: 'a' });
  const site = openSite();
  const call = async (name: string) => (name === 'server-disk-list' ? servers() : []);
  Object.assign(site.parts, { volumes: adapterOf(source, { call }) });
  await site.protect();
  return { source, site };
}

async function restoredFrom(site: Site) {
  const repository = openRepository(site.parts, testAccess);
  const index = new IndexReader(repository, (await getManifest(repository, {})).branches);
  const cloud = await emptyCloud();
  for await (const volume of volumesOf(index, () => assert.fail()))
    await adapterOf(cloud).restore(
      { store: repository.volumeStore(), signal: site.signal },
      volume,
    );
  return cloud.volumes;
}

test('31 unchanged snapshots at most double the requests of a backup, its check and prune', async () => {
  const requestsWith = async (snapshots: number) => {
    const { source, site } = await protectedCloud();
    await site.protect({ keepMs: 1.5 * dayMs });
    const contents: string[] = [];
    for (let number = 0; number < 31; number++) {
      await source.write(number, 2);
      if (number < snapshots) await source.volumes.snapshot(source.id, { id: `s${number}` });
      contents.push(await source.content());
    }
    const nextDay = async () => {
      await source.clock.advance(1_000);
      site.skip(dayMs + 1);
    };
    for (let day = 0; day < 3; day++) await site.work().then(nextDay);
    // As a schedule does, although nothing has been written.
    const renewSnapshots = async () => {
      for (let number = 0; number < Math.min(snapshots, 24); number++) {
        await source.volumes.deleteSnapshot(source.id, `s${number}`);
        await source.volumes.snapshot(source.id, { id: `s${number}` });
        contents[number] = await source.content();
      }
    };
    const methods = ['get', 'put', 'has', 'list', 'pages', 'delete'] as const;
    const spies = methods.map((method) => vi.spyOn(site.store, method));
    // A whole pass of the scrub. Each day one backup expires.
    for (let day = 0; day < 30; day++) {
      if (day === 29) await renewSnapshots();
      expect((await site.work()).problems).toEqual([]);
      await nextDay();
    }
    const requests = spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
    expect(await idsOf(site)).toHaveLength(3);
    const volumes = await restoredFrom(site);
    for (const [number, content] of contents.slice(0, snapshots).entries())
      expect(await contentOf(volumes, source.id, `s${number}`)).toBe(content);
    return requests;
  };
  expect(await requestsWith(31)).toBeLessThanOrEqual(2 * (await requestsWith(0)));
});

test('the damage of an old snapshot hides no other, so the last good copy stays', async () => {
  const { source, site } = await protectedCloud();
  const volumeFiles = () => [...site.files.keys()].filter((name) => name.includes('/data/'));
  await site.protect({ keepMs });
  await source.write(0, 2);
  await source.volumes.snapshot(source.id, { id: 'old' });
  await source.write(4, 2);
  await site.work();
  const ofSnapshot = volumeFiles().find((name) => name.includes('/tables/'));
  await source.write(20, 2);
  await Promise.all([source.clock.advance(1), site.clock.advance(1)]);
  await site.backUp();
  for (const name of volumeFiles())
    if (name === ofSnapshot || name.includes('/data/1/')) site.files.delete(name);
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect(await idsOf(site)).toHaveLength(3);
});

test.each(['is missing', 'is damaged'])(
  'a file of an idle volume that %s is found in time, and sent again',
  async (how) => {
    const { source, site } = await protectedCloud();
    withBallast(site.store);
    await source.write(0, 2);
    await source.volumes.snapshot(source.id, { id: 's' });
    const content = await source.content();
    await source.write(0, 2);
    await site.work();
    for (const [name, bytes] of [...site.files].filter(([one]) => one.includes('/data/0/')))
      if (how === 'is missing') site.files.delete(name);
      else bytes.reverse();
    for (let day = 0; day < (how === 'is missing' ? 2 : 30); day++) {
      await source.clock.advance(1_000);
      site.skip(dayMs + 1);
      await site.work();
    }
    expect(await contentOf(await restoredFrom(site), source.id, 's')).toBe(content);
  },
);

async function serverCloud() {
  const second = 'ffffffff-0000-4000-8000-000000000000';
  const servers: string[][] = [];
  const { source, site } = await protectedCloud(() => servers);
  const { volumes, id } = source;
  await source.write(0, 2);
  await volumes.snapshot(id, { id: 's' });
  await volumes.create({
    id: second,
    name: 'log',
    project: 'a',
    from: { volume: id, snapshot: 's' },
  });
  servers.push([id, second]);
  const { put } = site.store;
  const onManifest = (act: () => Promise<void>) => {
    site.store.put = async (name, chunks) => {
      await put(name, chunks);
      if (!name.endsWith('/manifest')) return;
      site.store.put = put;
      await act();
    };
  };
  return { source, site, second, onManifest, content: await source.content() };
}

test.each(['goes on', 'is interrupted'])(
  'the volumes of a server are of one instant if the backup %s',
  async (how) => {
    const { source, site, second, onManifest, content } = await serverCloud();
    onManifest(async () => {
      const { volume, release } = await source.volumes.open(second);
      await volume.zero(0, volume.sizeBytes).finally(release);
      await source.write(0, 2);
      if (how !== 'goes on') throw new Failure('unreachable', 'backup-target-away', 'Down');
    });
    await site.work();
    await site.clock.advance(60_000);
    expect(await site.work()).toMatchObject({ problems: [], notes: [] });
    const volumes = await restoredFrom(site);
    for (const id of [source.id, second]) expect(await contentOf(volumes, id)).toBe(content);
    expect(await source.volumes.listSnapshots(second)).toMatchObject([
      { expiresUs: expect.any(Number) },
    ]);
  },
);

test('a volume that has lost the common instant is backed up later, and named', async () => {
  const { source, site, second, onManifest } = await serverCloud();
  onManifest(() => site.parts.volumes.release(second));
  const { problems, notes } = await site.work();
  expect(problems).toEqual([]);
  expect(notes).toEqual([expect.stringContaining('lacks volume log as of the same instant')]);
  expect(await contentOf(await restoredFrom(site), second)).toBe(
    await contentOf(source.volumes, second),
  );
});

test('a backup goes on while the list of servers is unavailable, and says so', async () => {
  const { source, site } = await protectedCloud(() => {
    throw new Failure('unreachable', 'service-failed', 'The service has failed');
  });
  await source.write(0, 2);
  const { problems, notes } = await site.work();
  expect(problems).toEqual([]);
  expect(notes).toEqual([expect.stringContaining('same instant: The service has failed')]);
  expect(await contentOf(await restoredFrom(site), source.id)).toBe(await source.content());
});

test('a continued backup does not adopt what was sent with a former key', async () => {
  const source = await backupFixture();
  const { calls, place, id } = source;
  await source.write(0, 2);
  const pinnedMs = Math.floor(source.clock.nowUs() / 1000);
  await calls.pinTogether(place, { volumes: [id], pinnedMs });
  await source.backUp({ pinnedMs, passphrase: 'former' });
  const { prefix: backup, isLate } = await source.backUp({ pinnedMs, passphrase: 'present' });
  const as = { name: 'r', project: 'q' };
  const copy = await calls.restore(place, { backup, as, passphrase: 'present' });
  expect(await contentOf(source.volumes, copy.id)).toBe(await source.content());
  expect(isLate).toBe(true);
});
