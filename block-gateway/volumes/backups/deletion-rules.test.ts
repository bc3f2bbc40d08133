/** Exactly which pins, drafts and objects a backup or a deletion removes. */
import { expect, it, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { backupFixture, blocks } from '../../testing/backup-fixture.ts';
import { MemoryBackups } from '../../testing/memory-backups.ts';
import { BackupSeries } from './backup-series.ts';
import { collectGarbage, deleteBackup, forgetBackup } from './delete-backup.ts';
import { BackupFolder } from './stored/backup-folder.ts';
import { draftLifeUs, OwnDraft } from './stored/draft.ts';
import { findManifest } from './stored/manifest.ts';

const objectOf = (run: string) => `${run.repeat(16)}-${'0'.repeat(64)}-1`;
const idOf = (year: number) => `${year}-01-01T00-00-00-000Z`;

/** The volume has one backup, and a pin for another place. */
async function start() {
  const scene = await backupFixture();
  const { volumes, id, place, objects, clock } = scene;
  const foreign = `backup-000000000000-${idOf(1960)}`;
  const pin = (snapshot: string) => volumes.snapshot(id, { id: snapshot });
  await pin(foreign);
  const { prefix } = await scene.backUp();
  const pins = async () => (await volumes.listSnapshots(id)).map((one) => one.id).sort();
  const own = (await pins())[1]?.slice(0, -24);
  return {
    ...{ ...scene, prefix, foreign, pin, pins },
    pinOf: (backup: string) => own + backup.slice(-24),
    prefixOf: (year: number) => `${id}/${idOf(year)}`,
    drafts: () => [...objects.keys()].filter((name) => name.includes('/draft-')),
    draft(backup: string, run: string, ageUs = 0) {
      const then = Object.create(clock, { latestUs: { value: () => clock.earliestUs() - ageUs } });
      const draft = { path: `${backup}/draft-${run}`, run: run.repeat(16), tables: [], key: {} };
      return new OwnDraft(place.store, then, draft).write();
    },
  };
}

it('forgetting deletes the drafts, the manifest and the rest, in that order and once', async () => {
  const names = ['draft-1', 'manifest', '00000001', 'notes'].map((name) => `b/${name}`);
  const store = new MemoryBackups(new Map(names.map((name) => [name, Buffer.alloc(1)])));
  const remove = vi.spyOn(store, 'delete');
  await forgetBackup(store, 'b');
  expect(remove.mock.calls.flat()).toEqual(names.slice(0, 3));
});

it('a collection takes 20,000 entries at a time, and reads nothing if there are none', async () => {
  const names = [1, 2, 3, 4].map((area) => `v/data/${area}/${objectOf('a')}`);
  const store = new MemoryBackups(new Map(names.map((name) => [name, Buffer.alloc(1)])));
  const list = store.list.bind(store);
  const others = Array(19_999).fill({ name: 'other' });
  store.list = async (path) => (await list(path)).concat(/[12]/.test(path) ? others : []);
  const folder = new BackupFolder(store, 'v/');
  const passes = vi.spyOn(folder, 'prefixes');
  expect(await collectGarbage(folder)).toEqual({ freedBytes: 4 });
  await collectGarbage(folder);
  expect(passes).toHaveBeenCalledTimes(6);
});

it('the objects of every draft stay', async () => {
  const { draft, prefixOf, prefix, objects, id, place } = await start();
  const paths = ['a', 'b', 'c'].map((run) => `${id}/data/0/${objectOf(run)}`);
  for (const path of paths) objects.set(path, Buffer.alloc(1));
  for (const run of ['a', 'b']) await draft(prefixOf(2100), run);
  await deleteBackup({ store: place.store, record: { prefix } });
  expect(paths.map((path) => objects.has(path))).toEqual([true, true, false]);
});

it('the objects of every backup and of each of its snapshots stay', async () => {
  const { write, pin, backUp, remove, objects } = await start();
  await write(0, blocks, 'one');
  await pin('user');
  await write(0, blocks, 'two');
  await backUp({ whole: true });
  const before = [...objects.keys()];
  await remove();
  expect([...objects.keys()]).toEqual(before);
});

it("a deletion drops stale drafts, but not a renewed backup's or a damaged one", async () => {
  const { draft, drafts, prefixOf, objects, remove } = await start();
  await draft(prefixOf(2100), 'a', draftLifeUs);
  await draft(prefixOf(2100), 'b', draftLifeUs - 1);
  objects.set(`${prefixOf(2101)}/draft-c`, Buffer.alloc(1));
  const kept = drafts();
  for (const run of ['d', 'e']) await draft(prefixOf(2102), run, draftLifeUs);
  await remove();
  expect(drafts()).toEqual(kept);
});

it('a backup replaces the pins and drafts of its own place only', async () => {
  const { draft, drafts, prefixOf, pin, pinOf, pins, foreign, backUp } = await start();
  await pin(pinOf(prefixOf(1961)));
  for (const year of [2100, 2101]) for (const run of ['a', 'b']) await draft(prefixOf(year), run);
  const { prefix } = await backUp();
  expect([await pins(), drafts()]).toEqual([[foreign, pinOf(prefix)], []]);
});

it("a failed backup drops its own pin and an interrupted one's, and keeps its parent's", async () => {
  const { draft, prefixOf, pin, pinOf, pins, backUp, volumes } = await start();
  const before = await pins();
  await draft(prefixOf(2100), 'a');
  await pin(pinOf(prefixOf(2100)));
  vi.spyOn(volumes, 'backup').mockRejectedValue(new Failure('unreachable', 'down', 'Down'));
  await expect(backUp()).rejects.toThrow(withCode('down'));
  expect(await pins()).toEqual(before);
});

it('the pin of a place that has moved goes with its backup, or with the next one', async () => {
  const { calls, place, id, pins, foreign, remove } = await start();
  const { prefix } = await calls.create({ ...place, id: 'moved' }, { volume: id });
  await remove(prefix);
  expect(await pins()).toEqual([foreign]);
});

it('several backups are deleted with their pins, even without a manifest', async () => {
  const { prefix, backUp, objects, remove, pins, foreign } = await start();
  const second = (await backUp()).prefix;
  objects.set(`${second}/manifest`, Buffer.alloc(1));
  await remove(prefix, second);
  expect([await pins(), [...objects.keys()]]).toEqual([[foreign], []]);
});

it('nothing is deleted if any name is not of this series', async () => {
  const { id, prefix, remove, objects, calls, place } = await start();
  for (const other of [`other/${idOf(2100)}`, `${id}/data`, `${id}/x${idOf(2100)}`])
    await expect(remove(prefix, other)).rejects.toThrow(withCode('bad-backup'));
  await expect(calls.delete(place, { volume: '..', backups: [] })).rejects.toThrow(
    withCode('bad-volume'),
  );
  expect(objects.has(`${prefix}/manifest`)).toBe(true);
});

it('a chain begins at its full backup, and only damage in it drops the pin', async () => {
  const { volumes, place, id, prefix, backUp, pins, foreign, pinOf } = await start();
  const chain = [(await backUp({ full: true })).prefix, (await backUp()).prefix];
  const newest = await backUp();
  expect(newest.chain).toEqual(chain);
  const pinsAfterDamage = async (backup: string) => {
    const manifest = await findManifest(place.store, backup);
    if (manifest?.version === 2) await new BackupSeries(volumes, place, id).distrust(manifest);
    return await pins();
  };
  expect(await pinsAfterDamage(prefix)).toEqual([foreign, pinOf(newest.prefix)]);
  expect(await pinsAfterDamage(newest.prefix)).toEqual([foreign]);
});

it('the parent is a backup that has vanished or lost its manifest, not an interrupted one', async () => {
  const parentAfter = async (how: 'vanished' | 'lost its manifest') => {
    const { objects, prefix, prefixOf, draft, pin, pinOf, volumes, backUp, remove } = await start();
    if (how === 'vanished') await volumes.deleteSnapshot(prefix.slice(0, 36), pinOf(prefix));
    else await remove(prefix);
    for (const year of [2100, 2101, 2102]) await pin(pinOf(prefixOf(year)));
    for (const year of [2100, 2102]) await draft(prefixOf(year), 'a');
    if (how !== 'vanished') objects.set(`${prefixOf(2101)}/other`, Buffer.alloc(1));
    const backup = vi.spyOn(volumes, 'backup');
    await backUp();
    return backup.mock.lastCall?.[0].parent?.prefix.slice(-24);
  };
  expect(await parentAfter('vanished')).toBe(idOf(2101));
  expect(await parentAfter('lost its manifest')).toBe(idOf(2101));
});

it("an earlier release's `latest` goes only if the parent has no manifest of version 2", async () => {
  const { id, objects, backUp, volumes } = await start();
  objects.set(`${id}/latest`, Buffer.alloc(1));
  const backup = vi.spyOn(volumes, 'backup');
  const { prefix } = await backUp();
  expect([objects.has(`${id}/latest`), backup.mock.lastCall?.[0].whole]).toEqual([true, undefined]);
  objects.delete(`${prefix}/manifest`);
  await backUp({ full: true });
  expect(objects.has(`${id}/latest`)).toBe(false);
});

it('an outage while cleaning up does not fail a backup, but a bug does', async () => {
  const { volumes, backUp } = await start();
  const drop = vi.spyOn(volumes, 'deleteSnapshot');
  drop.mockRejectedValue(new Failure('unreachable', 'down', 'Down'));
  await backUp();
  for (const bug of [new TypeError('Bug'), new Failure('bug', 'bug', 'Bug')]) {
    drop.mockRejectedValue(bug);
    await expect(backUp()).rejects.toBe(bug);
  }
});

const encryption = { keyId: 'key', cipher: 'aes-256-xts' } as const;

it.each([
  { volume: {}, isAsked: true },
  { volume: { encryption }, isAsked: false },
])('a pin records that only a passphrase protects its backup: %j', async ({ volume, isAsked }) => {
  const { volumes, backUp, calls, id } = await backupFixture(volume);
  // Without the slow derivation of a key, and without a manifest that could answer instead.
  const backup = volumes.backup.bind(volumes);
  volumes.backup = ({ passphrase: _, ...request }) => backup(request);
  await backUp({ passphrase: 'right' });
  await backUp({ passphrase: 'right' });
  await calls.create({ store: new MemoryBackups(), id: 'other' }, { volume: id });
  if (isAsked) await expect(backUp()).rejects.toThrow(withCode('backup-key'));
  await expect(backUp({ full: isAsked })).resolves.toHaveProperty('prefix');
});
