/** The first use of an image as a disk, by the services and by the operator. */
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { newImage } from './testing/client.ts';
import {
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from './testing/test-service.ts';

const ann = 'alpha/member,reader/ann';
const disk = Buffer.alloc(4_096, 'disk');

/** A raw image of an object has no volume until it is used. */
async function imported(object: Buffer, fields = {}) {
  const remains = await newImageTestStorage();
  const world = await startImageTestService(remains, { object });
  onTestFinished(() => world.close().then(() => removeImageTestStorage(remains)));
  const id = await newImage(world, ann, fields);
  const body = { method: { name: 'web-download', uri: 'swift://box/disk' } };
  await world.call(ann, 'POST', `/v2/images/${id}/import`, { body });
  await world.settled();
  return { world, id, remains };
}

it("concurrent uses start one conversion, since two delete each other's volume", async () => {
  const { world, id } = await imported(disk);
  const start = vi.spyOn(world.operations, 'start');
  await Promise.all([1, 2, 3].map(() => world.forVolumes.find(id, ann)));
  await world.settled();
  expect(start).toHaveBeenCalledTimes(1);
});

it("the operator's use starts the conversion too", async () => {
  const { world, id, remains } = await imported(disk);
  await expect(world.local.volumeOf(id)).rejects.toMatchObject({ kind: 'busy' });
  await world.settled();
  expect(remains.volumes.get((await world.local.volumeOf(id)).volumeId)).toEqual(disk);
});

it("the operator's name never passes over an image for a public one", async () => {
  const { world, id } = await imported(disk, { name: 'base' });
  const image = { name: 'base', owner: null, visibility: 'public', diskFormat: 'raw' } as const;
  await world.local.create(image, Readable.from([Buffer.alloc(4_096, 'other')]));
  await world.settled();
  await expect(world.local.volumeOf('base')).rejects.toThrow(id);
});

it('a compressed file is not taken for the disk in it', async () => {
  const { world, id } = await imported(gzipSync(disk), { container_format: 'compressed' });
  await expect(world.forVolumes.find(id, ann)).rejects.toThrow(withCode('image-without-disk'));
  await expect(world.local.volumeOf(id)).rejects.toThrow(withCode('image-without-disk'));
});
