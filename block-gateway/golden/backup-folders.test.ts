/**
 * Folders of backups in each format. Each has a full and an incremental backup of a plain and of an
 * encrypted volume. Those of version 2 still have their drafts.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { emptyCloud } from '../testing/backup-fixture.ts';
import { MemoryBackups } from '../testing/memory-backups.ts';
import { checkBackup } from '../volumes/backups/check-backup.ts';

async function open(version: number) {
  const file = fs.readFileSync(
    join(import.meta.dirname, `volume-backup-${version}-folder.json.gz`),
  );
  const recorded: [string, string][] = JSON.parse(gunzipSync(file).toString());
  const objects = new Map(recorded.map(([name, hex]) => [name, Buffer.from(hex, 'hex')]));
  const place = { store: new MemoryBackups(objects), id: 'place' };
  const { calls, volumes } = await emptyCloud();
  /** One letter for each sector. */
  const lettersOf = async (id: string, at?: { snapshot: string }) => {
    const { volume, release } = await volumes.openReadOnly(id, at);
    const data = Buffer.alloc(volume.sizeBytes);
    await volume.read(0, data.length, data, 0).finally(release);
    return data.toString().replaceAll(/(.)\1{511}/g, '$1');
  };
  return { calls, volumes, place, objects, lettersOf, listed: await calls.list(place) };
}

test.each([1, 2])(
  'backups of version %i are listed, verified, restored and deleted',
  async (version) => {
    const { calls, place, objects, lettersOf, listed } = await open(version);
    const contents: string[] = [];
    for (const { backup, volume } of listed.toReversed()) {
      expect((await calls.verify(place, { backup })).damage).toBeUndefined();
      const { id } = await calls.restore(place, { backup, as: { name: 'r', project: 'p' } });
      contents.push(await lettersOf(id));
      expect((await calls.delete(place, { volume, backups: [backup] })).obstacle).toBeUndefined();
    }
    expect(contents).toEqual(['ab\0a', 'aaaa', 'ab\0a', 'aaaa']);
    expect([...objects.keys()]).toEqual([]);
  },
);

test.each([1, 2])('a brief check of version %i needs more than manifests', async (version) => {
  const { place, objects, listed } = await open(version);
  const { backup: prefix = '', needs: chain = [] } = listed[1] ?? {};
  const check = () => checkBackup({ store: place.store, record: { prefix, chain }, isBrief: true });
  await check();
  for (const name of objects.keys()) if (!name.endsWith('manifest')) objects.delete(name);
  await expect(check()).rejects.toThrow(withCode('backup-missing'));
});

test('a backup of version 1 is not deleted before its child', async () => {
  const { calls, place, listed } = await open(1);
  const { volume = '', backup = '' } = listed[0] ?? {};
  await expect(calls.delete(place, { volume, backups: [backup] })).rejects.toThrow(
    withCode('backup-has-children'),
  );
});

test('version 2 opens with its passphrase, has names and snapshots, and refuses version 3', async () => {
  const { calls, place, objects, lettersOf, listed } = await open(2);
  const { backup = '', name } =
    listed.findLast(({ volumeName }) => volumeName === 'encrypted') ?? {};
  const { id } = await calls.restore(place, { backup, passphrase: 'gölden'.normalize('NFD') });
  expect([name, await lettersOf(id, { snapshot: 'first' })]).toEqual(['turn 1', 'aaaa']);
  objects.set(`${backup}/manifest`, Buffer.from('{"format":"pileus-volume-backup","version":3}'));
  await expect(calls.restore(place, { backup })).rejects.toThrow(
    withCode('backup-version', 'version 3'),
  );
});

test.each([
  ['manifest', 'damaged'],
  ['record', 'complete'],
])('the newest backup of version 1 without its %s is %s', async (lost, state) => {
  const { calls, place, objects, listed } = await open(1);
  const { backup = '' } = listed[1] ?? {};
  objects.delete(`${backup}/${lost}`);
  expect((await calls.list(place))[1]).toMatchObject({ backup, state });
  const { damage } = await calls.verify(place, { backup });
  expect(damage === undefined).toBe(state === 'complete');
});

test('a chain of version 1 is deleted at once, with its pins and only then with `latest`', async () => {
  const { calls, place, objects, listed, volumes } = await open(1);
  const { volume = '', id } = listed[1] ?? {};
  await volumes.create({ id: volume, name: 'v', project: 'p', sizeBytes: 2048 });
  await volumes.snapshot(volume, { id: `backup-${id}` });
  const unfinished = `${volume}/2100-01-01T00-00-00-000Z`;
  objects.set(`${unfinished}/00000000`, Buffer.alloc(1));
  await calls.delete(place, { volume, backups: [unfinished] });
  expect(objects.has(`${volume}/latest`)).toBe(true);
  await calls.delete(place, { volume, backups: listed.slice(0, 2).map(({ backup }) => backup) });
  expect([...objects.keys()].filter((name) => name.startsWith(volume))).toEqual([]);
  expect(await volumes.listSnapshots(volume)).toEqual([]);
});
