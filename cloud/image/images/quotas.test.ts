/** The quota of images counts running uploads, staged data and the volumes of images. */

import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '#common';
import { withCode, withMessage } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { tablesOf, updateRows } from '#core/state';
import { setUsage } from '#core/usage';
import { ova, ovf } from '../../../core/disk-files/testing/samples.ts';
import type { ImageTables } from '../tables.ts';
import { newImage } from '../testing/client.ts';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from '../testing/test-service.ts';

const ann = 'alpha/member,reader/ann';
const mib = 2 ** 20;
const settings = { projectBytesMax: 5 * mib };

let remains: ImageTestStorage;
let world: ImageTestService;
beforeEach(async () => {
  remains = await newImageTestStorage();
  world = await startImageTestService(remains, { settings });
});
afterEach(async () => {
  await world.close();
  await removeImageTestStorage(remains);
});

const usage = async () => (await world.call(ann, 'GET', '/v2/info/usage')).json.usage;
const holds = (mibs: number) =>
  until(async () => expect(await usage()).toMatchObject({ image_size_total: { usage: mibs } }));

test('a running upload holds its quota, and frees it when it fails', async () => {
  const raw = new PassThrough();
  const path = `/v2/images/${await newImage(world, ann)}/file`;
  const running = world.call(ann, 'PUT', path, { raw }).catch(() => undefined);
  raw.write(Buffer.alloc(3 * mib, 1));
  await holds(3);
  await expect(newImage(world, ann, {}, Buffer.alloc(3 * mib, 2))).rejects.toThrow(
    withMessage('answered 413'),
  );
  raw.destroy(new Error('the client gives up'));
  await running;
  await holds(0);
});

test('staged data has the quota of images by default', async () => {
  expect(await usage()).toMatchObject({ image_stage_total: { limit: 5 } });
});

/** An OVA with a raw disk, whose volume is stored beside its file without `qemu-img`. */
function appliance(mibs: number): Promise<string> {
  const data = Buffer.alloc(mibs * mib, mibs);
  const file = ova(ovf({ capacity: String(data.length) }), { data });
  return newImage(world, ann, { disk_format: 'vmdk', container_format: 'ova' }, file);
}

test('the volume of an image counts, and is not created beyond the quota', async () => {
  await appliance(1);
  await holds(3);
  const refused = await appliance(2);
  await world.settled();
  await expect(world.forVolumes.volumeOf(refused)).rejects.toThrow(
    withCode('image-without-disk', "exceeds the project's quota"),
  );
  expect(remains.volumes.size).toBe(1);
  await world.call(ann, 'DELETE', `/v2/images/${refused}`);
  await holds(3);
});

test('the volumes of an earlier release are measured, even beyond the quota', async () => {
  const id = await appliance(1);
  await world.settled();
  const size_bytes = Number((await world.call(ann, 'GET', `/v2/images/${id}`)).json.size);
  await world.state.transaction(async (tx) => {
    await updateRows(
      tablesOf<ImageTables>(tx),
      'image_content',
      { state: 'stored' },
      { unpacked_bytes: null },
    );
    await setUsage(
      tx,
      { kind: 'image', id, projectId: 'alpha' },
      { size_bytes },
      systemClock.nowUs(),
    );
  });
  await world.close();
  for (const volume of remains.volumes.keys()) remains.volumes.set(volume, Buffer.alloc(6 * mib));
  world = await startImageTestService(remains, { settings });
  await holds(8);
});
