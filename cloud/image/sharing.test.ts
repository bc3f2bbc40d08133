/** Bytes are kept once: two images of the same bytes share them, and a raw image is its volume. */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { newImage, patch } from './testing/client.ts';
import { qcow2 } from './testing/samples.ts';
import { newRemains, openWorld, type Remains, removeRemains, type World } from './testing/world.ts';

const ann = 'alpha/member,reader/ann';
const bob = 'beta/member,reader/bob';

let remains: Remains;
let world: World;
beforeEach(async () => {
  remains = await newRemains();
  world = await openWorld(remains);
});
afterEach(async () => {
  await world.close();
  await removeRemains(remains);
});

const download = async (who: string, id: string, range?: string) => {
  const headers: Record<string, string> = range === undefined ? {} : { range };
  return (await world.call(who, 'GET', `/v2/images/${id}/file`, { headers })).bytes;
};

const gone = async (what: { readonly size: number }) => {
  for (let tries = 0; what.size > 0 && tries < 200; tries++)
    await new Promise((resolve) => setTimeout(resolve, 25));
  return what.size;
};

it('a raw image lives in its volume, whoever holds it, until nobody does', async () => {
  const bytes = Buffer.alloc(3_000, 'raw bytes that are no whole number of sectors ');
  const first = await newImage(world, ann, {}, bytes);
  await world.settled();
  expect([remains.files.size, remains.volumes.size]).toEqual([0, 1]);
  expect((await download(ann, first)).equals(bytes)).toBe(true);
  expect((await download(ann, first, 'bytes=2990-')).equals(bytes.subarray(2_990))).toBe(true);

  const second = await newImage(world, bob, {}, bytes);
  await world.settled();
  expect([await gone(remains.files), remains.volumes.size]).toEqual([0, 1]);
  await world.call(ann, 'DELETE', `/v2/images/${first}`);
  expect((await download(bob, second)).equals(bytes)).toBe(true);
  await world.call(bob, 'DELETE', `/v2/images/${second}`);
  expect(await gone(remains.volumes)).toBe(0);
});

it('an image of another format keeps its file, and says when it can have no volume', async () => {
  const file = qcow2();
  const id = await newImage(world, ann, { disk_format: 'qcow2' }, file);
  await world.settled();
  expect(remains.files.size).toBe(1);
  expect((await download(ann, id)).equals(file)).toBe(true);
  // Twelve images at once of the same bytes are one file all the same.
  const many = Array.from({ length: 12 }, (_, at) =>
    newImage(world, `p${at}/member,reader/u`, { disk_format: 'qcow2' }, file),
  );
  await Promise.all(many);
  for (let tries = 0; remains.files.size > 1 && tries < 200; tries++)
    await new Promise((resolve) => setTimeout(resolve, 25));
  expect(remains.files.size).toBe(1);
  expect((await download(ann, id)).equals(file)).toBe(true);
});

it('an image of a volume is in the format that was asked for, and boots from the clone', async () => {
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
  expect([await gone(remains.files), await gone(remains.volumes)]).toEqual([0, 0]);
});

it('an image of nobody is given to a project once', async () => {
  const image = { name: 'made here', owner: null, visibility: 'public' } as const;
  const { id } = await world.local.create(image, Readable.from([Buffer.from('bytes')]));
  await world.local.adopt(id, 'alpha');
  await world.local.adopt(id, 'beta');
  expect((await world.call(bob, 'GET', `/v2/images/${id}`)).json.owner).toBe('alpha');
});

it('accepts null for kernel_id and ramdisk_id, as Glance does', async () => {
  const id = await newImage(world, ann, { kernel_id: null, ramdisk_id: 'old' });
  const { status, json } = await patch(world, ann, id, [
    { op: 'replace', path: '/ramdisk_id', value: null },
  ]);
  expect([status, json.kernel_id, json.ramdisk_id]).toEqual([200, undefined, undefined]);
});

it.each([false, true])(
  'a raw image of a volume gets its checksums (before activation: %s)',
  async (checksums) => {
    const disk = Buffer.alloc(4_096, 'disk');
    remains.volumes.set('volume', disk);
    const id = await newImage(world, ann);
    const reported: number[] = [];
    await world.forVolumes.fill(
      id,
      { volume: 'volume', snapshot: 'now' },
      { checksums, progress: (done) => reported.push(done) },
    );
    expect(reported).toEqual(checksums ? [disk.length] : []);
    const shown = async () => (await world.call(ann, 'GET', `/v2/images/${id}`)).json;
    const hashes = { checksum: hash('md5', disk), os_hash_value: hash('sha512', disk) };
    await download(ann, id, 'bytes=0-99');
    expect(await shown()).toMatchObject({
      status: 'active',
      checksum: checksums ? hashes.checksum : null,
    });
    expect(await download(ann, id)).toEqual(disk);
    expect(await shown()).toMatchObject(hashes);
  },
);
