/** Backups in a place: deletion in any order, damage, failures, keys and whole volumes. */
// @slow
import { expect, it } from 'vitest';
import { Failure, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import {
  backupFixture,
  blockBytes,
  blocks,
  contentOf,
  emptyCloud,
} from '../../testing/backup-fixture.ts';
import { testKeys } from '../../testing/volumes-fixture.ts';
import { backupCalls } from './backup-calls.ts';
import { encodeManifest, readManifest } from './stored/manifest.ts';

const encryption = { keyId: 'key', cipher: 'aes-256-xts' } as const;
const away = new Failure('unreachable', 'backup-target-away', 'The target is out of reach');
const bytesIn = (objects: Map<string, Buffer>) => Buffer.concat([...objects.values()]);
const largest = (objects: Map<string, Buffer>) =>
  [...objects.values()].reduce((a, b) => (a.length >= b.length ? a : b));

it('any backup can be deleted, and the last one leaves nothing', async () => {
  const { write, backUp, remove, content, restored, objects, volumes, id } = await backupFixture();
  const random = seededRandom(1);
  const kept: [string, string][] = [];
  for (let turn = 0; turn < 12 || kept.length > 0; turn++) {
    if (turn < 12) {
      for (const fill of [undefined, 'hole', undefined])
        await write(random.below(blocks - 8), 1 + random.below(8), fill);
      kept.push([(await backUp({ full: turn === 8 })).prefix, await content()]);
      expect(await volumes.listSnapshots(id)).toHaveLength(1);
    }
    if (turn < 4) continue;
    for (const [backup, was] of kept.splice(random.below(kept.length), 1)) {
      expect(await restored(backup)).toBe(was);
      expect((await remove(backup)).obstacle).toBeUndefined();
    }
  }
  expect([[...objects.keys()], await volumes.listSnapshots(id)]).toEqual([[], []]);
});

it('compresses, and does not keep a pack for a small rest of it', async () => {
  const { write, backUp, remove, objects } = await backupFixture();
  await write(0, 16);
  const first = await backUp();
  await write(1, 15, 'text');
  await backUp();
  await remove(first.prefix);
  expect(bytesIn(objects).length).toBeLessThan(2 * blockBytes);
});

it.each(['deleted', 'cut short'])(
  'the next backup is whole after any object is %s',
  async (how) => {
    // Two packs, two indexes, the table and the manifest.
    for (let victim = 0; victim < 6; victim++) {
      const { write, backUp, remove, content, restored, objects, calls, place } =
        await backupFixture();
      await write(0, blocks);
      const first = await backUp();
      const name = [...objects.keys()][victim] ?? '';
      if (how === 'deleted') objects.delete(name);
      else objects.set(name, Buffer.of(1));
      await write(3, 1);
      const { prefix, chain, repairedBytes } = await backUp();
      expect(chain.length === 0 || repairedBytes !== undefined, name).toBe(true);
      const verified = await calls.verify(place, { backup: first.prefix, sampleBytes: 1 });
      expect(verified.damage).toContain(name);
      await remove(first.prefix);
      expect(await restored(prefix)).toBe(await content());
    }
  },
);

it('a listing shows the damage that a verification has found, until a whole one finds none', async () => {
  const { write, backUp, remove, objects, calls, place } = await backupFixture();
  await write(0, blocks);
  const { prefix: backup } = await backUp();
  const pack = largest(objects);
  for (const isDamaged of [true, false, true]) {
    pack.reverse();
    await calls.verify(place, { backup, marksDamage: true });
    expect((await calls.list(place)).map((one) => one.hasDamage === true)).toEqual([isDamaged]);
  }
  await remove(backup);
  expect([...objects.keys()]).toEqual([]);
});

it('a changed bit is found by a verification, or else within 32 backups', async () => {
  const { write, backUp, remove, content, restored, objects, calls, place } = await backupFixture();
  await write(0, blocks);
  const { prefix: backup } = await backUp();
  const all = blocks * blockBytes;
  expect(await calls.verify(place, { backup })).toEqual({
    backup,
    readBytes: all,
    comparedBytes: all,
  });
  expect((await calls.verify(place, { backup, sampleBytes: 1 })).readBytes).toBe(all / 2);
  largest(objects).fill(0, 100, 104);
  expect((await calls.verify(place, { backup })).damage).toContain('is corrupt');
  let last = await backUp();
  expect([last.chain, await restored(last.prefix)]).toEqual([[], await content()]);
  await remove(backup);
  largest(objects).fill(0, 100, 104);
  for (let turn = 0; turn < 32; turn++) last = await backUp();
  expect([last.chain.length, await restored(last.prefix)]).toEqual([32, await content()]);
});

it.each([0, 20])('a verification finds that block %i is not as in the volume', async (block) => {
  const { write, backUp, objects, calls, place } = await backupFixture();
  await write(0, 1);
  const first = await readManifest(place, (await backUp()).prefix);
  await write(block, 1);
  const { prefix: backup } = await backUp();
  const second = await readManifest(place, backup);
  if (first.version === 2 && second.version === 2)
    objects.set(`${backup}/manifest`, encodeManifest({ ...second, tables: first.tables }));
  expect((await calls.verify(place, { backup })).damage).toContain('differs from');
});

it('the backup of a damaged volume is verified without a comparison', async () => {
  const { write, backUp, cluster, place } = await backupFixture();
  await write(0, 1);
  const { prefix: backup } = await backUp();
  const damaged = await cluster.copy();
  damaged.store.contents.clear();
  const verified = await backupCalls((await damaged.start()).volumes).verify(place, { backup });
  expect(verified).toEqual({ backup, readBytes: blockBytes, comparedBytes: 0 });
});

it('a deletion keeps what an unreadable backup may need', async () => {
  for (let victim = 1; victim <= 3; victim++) {
    const { write, backUp, remove, content, restored, objects } = await backupFixture();
    await write(0, blocks);
    const first = await backUp();
    await write(0, 1);
    const second = await backUp();
    const bytes = [...objects.values()].at(-victim)?.reverse();
    expect((await remove(first.prefix)).obstacle).toContain('cannot be read');
    bytes?.reverse();
    expect(await restored(second.prefix)).toBe(await content());
  }
});

it('a failed backup leaves no snapshot, and the next one does not send its packs again', async () => {
  for (let step = 0, isDone = false; !isDone; step++) {
    const scene = await backupFixture({ encryption });
    const { calls, id, volumes, objects } = scene;
    await scene.write(0, blocks);
    let left = step;
    const failing = scene.hooked(() => (left-- > 0 ? Promise.resolve() : Promise.reject(away)));
    const [outcome] = await Promise.allSettled([calls.create(failing, { volume: id })]);
    isDone = outcome.status === 'fulfilled';
    expect(await volumes.listSnapshots(id)).toHaveLength(Number(isDone));
    if ([...objects.keys()].some((name) => name.endsWith('manifest'))) continue;
    await scene.remove();
    const sentBytes = bytesIn(objects).length;
    const { prefix, shippedBytes } = await scene.backUp();
    expect(sentBytes + shippedBytes).toBeLessThan((blocks + 1) * blockBytes);
    expect(await scene.restored(prefix)).toBe(await scene.content());
    await scene.remove(prefix);
    expect([...objects.keys()]).toEqual([]);
  }
});

it('a slow backup keeps its objects, and a stalled one loses them and fails', async () => {
  const scene = await backupFixture();
  await scene.write(0, blocks);
  const taking = (hours: number) =>
    scene.hooked(async (method, name) => {
      if (method === 'get' || !/data\/\d/.test(name)) return;
      await scene.clock.advance(hours * 3_600_000);
      await scene.remove();
    });
  const stalled = scene.calls.create(taking(73), { volume: scene.id });
  await expect(stalled).rejects.toThrow(withCode('backup-overtaken'));
  expect(scene.objects.size).toBe(0);
  const { prefix } = await scene.calls.create(taking(11), { volume: scene.id });
  expect(await scene.restored(prefix)).toBe(await scene.content());
  expect([...scene.objects.keys()].filter((name) => name.includes('draft'))).toEqual([]);
});

it("a passphrase opens a backup in a cloud that lacks the volume's key", async () => {
  const { write, backUp, content, objects, place } = await backupFixture({ encryption });
  await write(0, 2, 'a secret');
  await backUp();
  const { prefix: backup, fullReason } = await backUp({ passphrase: 'right' });
  expect(fullReason).toContain('another key or passphrase');
  expect(bytesIn(objects).includes('a secret')).toBe(false);
  const { calls, volumes } = await emptyCloud({
    ...testKeys,
    unwrap: (keyId, wrapped) =>
      keyId === 'key'
        ? Promise.reject(new Failure('missing', 'key-missing', 'No key'))
        : testKeys.unwrap(keyId, wrapped),
  });
  const request = { backup, as: { name: 'r', project: 'p', newKeyId: 'new' } };
  for (const passphrase of [undefined, 'wrong'])
    await expect(calls.restore(place, { ...request, passphrase })).rejects.toThrow(
      withCode('backup-key'),
    );
  const copy = await calls.restore(place, { ...request, passphrase: 'right' });
  expect([copy.encryption?.keyId, await contentOf(volumes, copy.id)]).toEqual([
    'new',
    await content(),
  ]);
});

it('a whole volume returns with its ID, settings, snapshots and attachments, by reading', async () => {
  const settings = { encryption, qos: { iops: 1e6 }, retentionS: 60 };
  const { write, backUp, remove, hooked, volumes, id } = await backupFixture(settings);
  await write(0, blocks);
  await volumes.snapshot(id, { id: 'one', name: 'first' });
  await write(14, 4, 'hole');
  const first = await backUp({ whole: true });
  await volumes.extend(id, 2 ** 30);
  await write(2, 1);
  await volumes.snapshot(id, { id: 'two', keepS: 3600 });
  await write(15, 1);
  await write(16, 16, 'hole');
  const { pskIdentity } = await volumes.attach({ id: 'host', volume: id });
  const { prefix: backup, changedBytes } = await backUp({ whole: true });
  expect([first.changedBytes, changedBytes]).toEqual([blocks * blockBytes, 2 * blockBytes]);
  await remove(first.prefix);

  const other = await emptyCloud();
  const readOnly = hooked(async (method) => expect(method).toBe('get'));
  const wanted = { ...settings, id, name: 'v', project: 'p', sizeBytes: 2 ** 30, state: 'ready' };
  for (const _try of [1, 2])
    expect(await other.calls.restore(readOnly, { backup })).toMatchObject(wanted);
  for (const snapshot of ['one', 'two', undefined])
    expect(await contentOf(other.volumes, id, snapshot)).toBe(
      await contentOf(volumes, id, snapshot),
    );
  expect(await other.volumes.listSnapshots(id)).toMatchObject([
    { id: 'one', name: 'first', sizeBytes: 2 ** 29 },
    { id: 'two', expiresUs: expect.any(Number) },
  ]);
  expect((await other.volumes.list('p')).entries).toMatchObject([{ sizeBytes: 2 ** 30 }]);
  expect(await other.volumes.credentials(id, 'host')).toMatchObject({ pskIdentity });
});

it('the pin does not keep a read-only volume, whose ID is free once its clones are gone', async () => {
  const { write, backUp, content, calls, place, volumes, id } = await backupFixture();
  await write(0, 2);
  await volumes.change(id, { sealed: true });
  await backUp();
  const [{ prefix: backup, changedBytes }, was] = [await backUp(), await content()];
  const clone = await volumes.create({ name: 'c', project: 'p', from: { volume: id } });
  await volumes.delete(id);
  await expect(calls.restore(place, { backup })).rejects.toThrow(withCode('volume-in-use'));
  expect(await contentOf(volumes, clone.id)).toBe(was);
  await volumes.delete(clone.id);
  const { sealed } = await calls.restore(place, { backup });
  expect([changedBytes, sealed, await content()]).toEqual([0, true, was]);
});
