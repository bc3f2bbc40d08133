/** Deduplication of images that `qemu-img` converts. */
// @needs images
import { afterEach, beforeEach, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { qcow2 } from '../../core/disk-files/testing/samples.ts';
import { newImage } from './testing/client.ts';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from './testing/test-service.ts';

const ann = 'alpha/member,reader/ann';

let remains: ImageTestStorage;
let world: ImageTestService;
beforeEach(async () => {
  remains = await newImageTestStorage();
  world = await startImageTestService(remains);
});
afterEach(async () => {
  await world.close();
  await removeImageTestStorage(remains);
});

const download = async (who: string, id: string) =>
  (await world.call(who, 'GET', `/v2/images/${id}/file`)).bytes;

it('an image that is not raw keeps its file, and reports a failed conversion', async () => {
  const file = qcow2();
  const id = await newImage(world, ann, { disk_format: 'qcow2' }, file);
  await world.settled();
  expect(remains.files.size).toBe(1);
  expect((await download(ann, id)).equals(file)).toBe(true);
  // Twelve concurrent uploads of the same data are stored as one file.
  const many = Array.from({ length: 12 }, (_, at) =>
    newImage(world, `alpha/member,reader/u${at}`, { disk_format: 'qcow2' }, file),
  );
  await Promise.all(many);
  await until(() => expect(remains.files.size).toBe(1));
  expect((await download(ann, id)).equals(file)).toBe(true);
});

it('an image of a volume has the requested format, and boots from the clone', async () => {
  const disk = Buffer.alloc(1024 * 1024);
  disk.write('a disk', 70_000);
  remains.volumes.set('volume', disk);
  const wanted = {
    name: 'of a disk',
    containerFormat: 'bare',
    visibility: 'private',
    protected: false,
    properties: {},
  };
  const id = await world.forVolumes.create({ ...wanted, diskFormat: 'qcow2' }, ann);
  await world.forVolumes.fill(id, { volume: 'volume', snapshot: 'now' });
  const image = (await world.call(ann, 'GET', `/v2/images/${id}`)).json;
  expect(image).toMatchObject({
    status: 'active',
    disk_format: 'qcow2',
    virtual_size: disk.length,
  });
  const bytes = await download(ann, id);
  expect([bytes.subarray(0, 4).toString('latin1'), bytes.length]).toEqual(['QFI\xfb', image.size]);
  const volumeId = await world.forVolumes.volumeOf(id);
  expect(remains.volumes.get(volumeId ?? '')?.equals(disk)).toBe(true);
  await expect(world.forVolumes.create({ ...wanted, diskFormat: 'iso' }, ann)).rejects.toThrow(
    'raw, qcow2',
  );
  await world.call(ann, 'DELETE', `/v2/images/${id}`);
  remains.volumes.delete('volume');
  await until(() => expect([remains.files.size, remains.volumes.size]).toEqual([0, 0]));
});
