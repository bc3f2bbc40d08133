/** Import plug-ins: property injection and decompression. */

import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Overrides } from '#common/testing/settings';
import type { ImageSettings } from '#core/schemas/image/settings';
import { qcow2 } from '../../core/disk-files/testing/samples.ts';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from './testing/test-service.ts';

const ann = 'alpha/member,reader/ann';

let remains: ImageTestStorage;
let world: ImageTestService | undefined;
beforeEach(async () => {
  remains = await newImageTestStorage();
});
afterEach(async () => {
  await world?.close();
  world = undefined;
  await removeImageTestStorage(remains);
});

interface Image {
  readonly id: string;
  readonly [name: string]: unknown;
}

/** Stages and imports the data, and returns the resulting image. */
async function imported(
  settings: Overrides<ImageSettings>,
  bytes: Buffer,
  given: { readonly who?: string; readonly container?: string } = {},
) {
  const { who = ann, container = 'bare' } = given;
  world ??= await startImageTestService(remains, { settings: { volumes: false, ...settings } });
  const body = { disk_format: 'qcow2', container_format: container, os_distro: 'mine' };
  const made = await world.call(who, 'POST', '/v2/images', { body });
  const { id } = made.json as Image;
  await world.call(who, 'PUT', `/v2/images/${id}/stage`, { raw: bytes });
  const method = { method: { name: 'glance-direct' } };
  await world.call(who, 'POST', `/v2/images/${id}/import`, { body: method });
  await world.settled();
  const image = (await world.call(who, 'GET', `/v2/images/${id}`)).json as Image;
  const file = await world.call(who, 'GET', `/v2/images/${id}/file`);
  return { image, file: file.bytes };
}

it('gzip data is decompressed, if enabled, before it is hashed or inspected', async () => {
  const file = qcow2();
  const first = await imported({ decompress: true }, gzipSync(file));
  expect(first.image).toMatchObject({ status: 'active', size: file.length });
  expect(first.file.equals(file)).toBe(true);
  const plain = await imported({}, file);
  expect(plain.image.os_hash_value).toBe(first.image.os_hash_value);
});

it('truncated gzip data, or gzip data without an image, is rejected with a reason', async () => {
  const cut = await imported({ decompress: true }, gzipSync(qcow2()).subarray(0, -12));
  expect(cut.image).toMatchObject({
    status: 'queued',
    os_glance_failed_reason: expect.stringMatching(/gzip/),
  });
  const other = await imported({}, gzipSync(Buffer.alloc(70_000, 'no image ')));
  expect(other.image).toMatchObject({
    status: 'queued',
    os_glance_failed_reason: expect.stringMatching(/declared qcow2/),
  });
});

it('compressed data is stored unchanged without the setting', async () => {
  const { image } = await imported({}, gzipSync(qcow2()));
  expect(image.status).toBe('queued');
});

it('an upload that asks for detection is unpacked, and a web page is raw only if declared', async () => {
  const service = await startImageTestService(remains, { settings: { volumes: false } });
  world = service;
  const upload = async (raw: Buffer, body = {}, detects = 'true') => {
    const { id } = (await service.call(ann, 'POST', '/v2/images', { body })).json as Image;
    const headers = { 'x-pileus-detect-format': detects };
    const { status } = await service.call(ann, 'PUT', `/v2/images/${id}/file`, { raw, headers });
    return status === 204 ? (await service.call(ann, 'GET', `/v2/images/${id}`)).json : status;
  };
  expect(await upload(gzipSync(qcow2()))).toMatchObject({
    disk_format: 'qcow2',
    container_format: 'bare',
    size: qcow2().length,
  });
  const page = Buffer.from('<html>Not found</html>\n');
  expect([await upload(page), await upload(qcow2(), {}, 'false')]).toEqual([415, 400]);
  const declared = { disk_format: 'raw', container_format: 'bare' };
  expect(await upload(page, declared)).toMatchObject({ ...declared, status: 'active' });
});

it('properties are injected, but not for exempt roles', async () => {
  const settings = { injectProperties: 'os_distro=house, checked=yes', injectExemptRoles: 'admin' };
  const { image } = await imported(settings, qcow2());
  expect(image).toMatchObject({ status: 'active', os_distro: 'house', checked: 'yes' });
  const admin = await imported({}, qcow2(), { who: 'alpha/admin,member,reader/root' });
  expect(admin.image).toMatchObject({ status: 'active', os_distro: 'mine' });
  expect(admin.image.checked).toBe(undefined);
});

it('injecting a read-only property prevents startup', async () => {
  for (const injectProperties of ['status=active', 'os_glance_x=1', 'novalue'])
    await expect(
      startImageTestService(remains, { settings: { injectProperties } }),
    ).rejects.toMatchObject({
      code: injectProperties === 'novalue' ? 'bad-settings' : 'bad-injection',
    });
});
