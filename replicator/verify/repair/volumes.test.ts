/** Lost segments return from a volume's backup, and never with made-up data. */
// @slow
import { afterEach, beforeEach, expect, test } from 'vitest';
import { backupCalls } from '#block-gateway';
import { backupCopy, repairSegments } from '#block-gateway/repair';
import { Failure } from '#common';
import { MemoryBackups } from '../../../block-gateway/testing/memory-backups.ts';
import { type VerifiedStore, verifiedStore } from '../testing/verified-store.ts';

let store: VerifiedStore;
beforeEach(async () => {
  store = await verifiedStore();
});
afterEach(() => store.close());

const sizeBytes = 256 * 1024;
const create = async (name: string, more: object = {}) =>
  (await store.volumes.create({ name, project: 'p', sizeBytes, ...more })).id;

/** Overlapping writes, so that segments have dead sectors. Keeps `model` equal to the volume. */
async function scribble(id: string, model: Buffer, writes: number) {
  const { random } = store.world;
  const { volume, release } = await store.volumes.open(id);
  for (let turn = 0; turn < writes; turn++) {
    const data = random.bytes(512 * (1 + random.below(24)));
    const offset = 512 * random.below((sizeBytes - data.length) / 512);
    data.copy(model, offset);
    await volume.write(offset, data, 0, data.length);
  }
  release();
}

async function contentOf(id: string, snapshot?: string) {
  const at = snapshot === undefined ? undefined : { snapshot };
  const { volume, release } = await store.volumes.openReadOnly(id, at, { uncached: true });
  const data = Buffer.alloc(sizeBytes);
  await volume.read(0, sizeBytes, data, 0).finally(release);
  return data;
}

async function backUp(volume: string, whole: boolean) {
  const place = { store: new MemoryBackups(), id: 'place' };
  const { prefix } = await backupCalls(store.volumes).create(place, { volume, whole });
  store.sources.volumes = async ({ id }) => {
    const { context } = store.volumes.routerParts;
    const copy = await backupCopy(
      { ...place, backup: prefix },
      { ...context, passphrase: undefined },
    );
    async function* copies() {
      yield (probe: Parameters<typeof repairSegments>[0]['probe']) =>
        repairSegments({ ...context, probe }, id, copy);
    }
    return id === volume ? [{ name: 'the backup', copies }] : [];
  };
}

/** The replicas of each segment that exists after `write`, and did not before. */
async function segmentsOf(write: () => Promise<unknown>) {
  const blobs = await store.added(write);
  const starts = await Promise.all(
    blobs.map(([one]) => store.cluster.blobs.read(one?.key.id ?? '', 0, 4)),
  );
  return blobs.filter((_, at) => String(starts[at]) === 'PVSG');
}

test.each([{}, { encryption: { keyId: 'one', cipher: 'aes-256-xts' } }])(
  'all segments return for a volume, its snapshot and its clone, with %o',
  async (more) => {
    const [id, model] = [await create('disk', more), Buffer.alloc(sizeBytes)];
    let [earlier, clone] = [model, ''];
    const segments = await segmentsOf(async () => {
      await scribble(id, model, 30);
      await store.restartGateway();
      await store.volumes.snapshot(id, { id: 'before' });
      earlier = Buffer.from(model);
      await scribble(id, model, 30);
      await store.restartGateway();
    });
    clone = await create('clone', { ...more, from: { volume: id, snapshot: 'before' } });
    await backUp(id, true);
    await store.restartGateway();
    await store.destroy(segments.flat());
    expect((await store.verify({ name: id })).counts).toMatchObject({ lost: 0, repaired: 3 });
    expect((await store.verify({ deep: true })).names).toEqual([]);
    expect((await contentOf(id)).equals(model)).toBe(true);
    expect((await contentOf(id, 'before')).equals(earlier)).toBe(true);
    expect((await contentOf(clone)).equals(earlier)).toBe(true);

    // The cleaner moves live data by the entries of the new headers.
    await store.volumes.delete(clone);
    for (const snapshot of await store.volumes.listSnapshots(id))
      await store.volumes.deleteSnapshot(id, snapshot.id);
    for (let round = 0; round < 3; round++) {
      await scribble(id, model, 15);
      await store.restartGateway();
    }
    expect((await contentOf(id)).equals(model)).toBe(true);
  },
);

test('a segment stays lost while a snapshot needs sectors that the copy lacks', async () => {
  const id = await create('disk');
  const write = async (length: number, fill: string) => {
    const { volume, release } = await store.volumes.open(id);
    await volume.write(0, Buffer.alloc(length, fill), 0, length).finally(release);
    await store.restartGateway();
  };
  const segments = await segmentsOf(() => write(8192, 'a'));
  await store.volumes.snapshot(id, { id: 'before' });
  await write(512, 'b');
  await backUp(id, false);
  await store.destroy(segments.flat());
  const { findings } = await store.verify();
  expect(findings.map(({ remedy }) => remedy.slice(0, 7))).toEqual(Array(3).fill('keep it'));
  await expect(contentOf(id, 'before')).rejects.toThrow(Failure);
  await store.volumes.deleteSnapshot(id, 'before');
  expect((await store.verify()).counts).toMatchObject({ lost: 0, repaired: 2 });
  expect(String((await contentOf(id)).subarray(0, 8192))).toBe('b'.repeat(512).padEnd(8192, 'a'));
});
