/** The spare copies of checkpoints, in a ring with one replica. */
import { expect, test } from 'vitest';
import { assert, Failure, seededRandom } from '#common';
import { EngineFixture, volumeId } from '../../testing/engine-fixture.ts';
import { assessManifest } from '../../volumes/verify/assess-manifest.ts';
import { findHead } from '../head/head-row.ts';
import { checkpointBlobId, spareBlobIds } from '../segments/blob-names.ts';

const sizeBytes = 64 * 1024;
const data = Buffer.alloc(4096, 7);

function withOneReplica(world: EngineFixture): EngineFixture {
  Object.assign(world.store.blobs, { isSingleCopy: true });
  return world;
}

async function written() {
  const world = withOneReplica(new EngineFixture());
  await world.addVolume(sizeBytes);
  const volume = await (await world.engine()).open(volumeId);
  await volume.write(0, data, 0, data.length);
  return { world, volume };
}

test('a part that is gone is read from its spare copy, and verification restores it', async () => {
  const { world, volume } = await written();
  await volume.close();
  const { tables, blobs, contents } = world.store;
  const manifest = await findHead(tables, volumeId);
  assert(manifest?.checkpoint !== undefined, 'closing has written a checkpoint');
  const id = checkpointBlobId(volumeId, manifest.checkpoint, 0);
  contents.delete(id);
  const read = Buffer.alloc(data.length);
  await (await (await world.engine()).open(volumeId)).read(0, read.length, read, 0);
  expect(read).toEqual(data);
  const { damaged } = await assessManifest(blobs, { volumeId, sizeBytes, manifest }, async (one) =>
    contents.has(one) ? { state: 'intact', isFound: true } : { state: 'lost', isFound: false },
  );
  expect([damaged.size, contents.has(id)]).toEqual([0, true]);
});

test('a checkpoint succeeds on a disk that has no room for its spares', async () => {
  const { world, volume } = await written();
  const { tables, blobs } = world.store;
  const spares = spareBlobIds(checkpointBlobId(volumeId, { epoch: volume.epoch, serial: 1 }, 0));
  const { put } = blobs;
  blobs.put = async (chunks, options) => {
    if (!spares.includes(options?.id ?? '')) return await put(chunks, options);
    throw new Failure('busy', 'device-full', 'The storage is full');
  };
  await volume.close();
  expect((await findHead(tables, volumeId))?.checkpoint?.serial).toBe(1);
});

test('recovery deletes all copies of a checkpoint that the head never named', async () => {
  const { world, volume } = await written();
  const id = checkpointBlobId(volumeId, { epoch: volume.epoch, serial: 1 }, 0);
  const copies = [id, ...spareBlobIds(id)];
  world.store.hook = async () => {
    if (copies.every((one) => world.store.contents.has(one))) await new Promise(() => {});
  };
  void volume.close();
  await world.clock.advance(1);
  const store = world.store.survivors();
  expect(copies.filter((one) => store.contents.has(one))).toEqual(copies);
  const next = withOneReplica(
    new EngineFixture({ store, disk: world.disk.crash(seededRandom(1)) }),
  );
  await (await next.engine()).open(volumeId);
  expect(copies.filter((one) => store.contents.has(one))).toEqual([]);
});
