/** Deduplication within a project, and raw images that are stored as their volumes. */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { updateRows } from '#core/state';
import type { ImageTables } from './tables.ts';
import { newImage, patch } from './testing/client.ts';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from './testing/test-service.ts';

const ann = 'alpha/member,reader/ann';
const bob = 'alpha/member,reader/bob';
const eve = 'beta/member,reader/eve';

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

const download = async (who: string, id: string, range?: string) => {
  const headers: Record<string, string> = range === undefined ? {} : { range };
  return (await world.call(who, 'GET', `/v2/images/${id}/file`, { headers })).bytes;
};

it('a raw image is stored in its volume until the last image of that data is deleted', async () => {
  const bytes = Buffer.alloc(3_000, 'raw bytes that are no whole number of sectors ');
  const first = await newImage(world, ann, {}, bytes);
  await world.settled();
  expect([remains.files.size, remains.volumes.size]).toEqual([0, 1]);
  expect((await download(ann, first)).equals(bytes)).toBe(true);
  expect((await download(ann, first, 'bytes=2990-')).equals(bytes.subarray(2_990))).toBe(true);

  const second = await newImage(world, bob, {}, bytes);
  await world.settled();
  await until(() => expect([remains.files.size, remains.volumes.size]).toEqual([0, 1]));
  await world.call(ann, 'DELETE', `/v2/images/${first}`);
  expect((await download(bob, second)).equals(bytes)).toBe(true);
  await world.call(bob, 'DELETE', `/v2/images/${second}`);
  await until(() => expect(remains.volumes.size).toBe(0));
});

it("an upload neither shares nor reads another project's identical image", async () => {
  const bytes = Buffer.alloc(4_096, 'confidential');
  await newImage(world, ann, {}, bytes);
  await world.settled();
  const [[id = ''] = []] = remains.volumes;
  const watched = Object.assign(Buffer.from(bytes), { subarray: vi.fn(() => bytes) });
  remains.volumes.set(id, watched);
  await newImage(world, eve, {}, bytes);
  await world.settled();
  expect(remains.volumes.size).toBe(2);
  expect(watched.subarray).not.toHaveBeenCalled();
});

it('data that two projects already share stays whole, and is unknown to one that leaves', async () => {
  const bytes = Buffer.alloc(4_096, 'shared');
  const [first, second] = [
    await newImage(world, ann, {}, bytes),
    await newImage(world, ann, {}, bytes),
  ];
  await world.settled();
  const db = world.state.db.$extendTables<ImageTables>();
  await updateRows(db, 'image_image', { id: second }, { owner: 'beta' });
  await world.call(ann, 'DELETE', `/v2/images/${first}`);
  await newImage(world, ann, {}, bytes);
  await world.settled();
  expect(remains.volumes.size).toBe(2);
  expect((await download(eve, second)).equals(bytes)).toBe(true);
  await world.call(eve, 'DELETE', `/v2/images/${second}`);
  await until(() => expect(remains.volumes.size).toBe(1));
});

it('an image without an owner can be adopted only once', async () => {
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

it("an upload never depends on the clone of a volume, which may need that volume's key", async () => {
  const disk = Buffer.alloc(4_096, 'disk');
  remains.volumes.set('volume', disk);
  const source = { volume: 'volume', snapshot: 'now' };
  await world.forVolumes.fill(await newImage(world, ann), source, { checksums: true });
  const encrypted = [...remains.volumes.keys()];
  const upload = await newImage(world, bob, {}, disk);
  await world.settled();
  for (const id of encrypted) remains.volumes.set(id, Buffer.alloc(disk.length));
  expect((await download(bob, upload)).equals(disk)).toBe(true);
});

const unreadable = Object.assign(Buffer.alloc(4_096), {
  subarray: () => {
    throw new Failure('corrupt', 'segment-missing', 'A blob is lost');
  },
});

it.each([
  { damage: 'gone', left: undefined },
  { damage: 'unreadable', left: unreadable },
  { damage: 'truncated', left: Buffer.alloc(512, 'disk') },
  { damage: 'changed', left: Buffer.alloc(4_096) },
])('an upload is kept if the data of an identical image is $damage', async ({ left }) => {
  const disk = Buffer.alloc(4_096, 'disk');
  await newImage(world, ann, {}, disk);
  await world.settled();
  for (const id of remains.volumes.keys())
    if (left === undefined) remains.volumes.delete(id);
    else remains.volumes.set(id, left);
  const upload = await newImage(world, bob, {}, disk);
  await world.settled();
  expect([...remains.volumes.values()].some((stored) => stored.equals(disk))).toBe(true);
  expect((await download(bob, upload)).equals(disk)).toBe(true);
});
