/** A single machine whose key files collide, go missing and are damaged. The tests run in order. */
// @slow

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { pathOf, readExportedKey } from '#membership/keys/key-files';
import { TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';

const body = Buffer.from('secret');
const input = 'a long passphrase\n';
let cloud: TestCloud;
let machine: LoopbackMember;

const near = (name: string) => join(cloud.data, '..', name);
const keyFile = () => join(cloud.data, pathOf(readExportedKey(near('newest')), 'clear'));
const zero = (path: string) => fs.writeFileSync(path, Buffer.alloc(fs.statSync(path).size));

beforeAll(async () => {
  cloud = await TestCloud.start('master-key', 'cloud: {partPower: 4}', ['--only', 'storage']);
  machine = new LoopbackMember(cloud);
  const headers = { 'x-amz-server-side-encryption': 'AES256' };
  await machine.s3(cloud.info.s3, { method: 'PUT', path: '/papers' });
  await machine.s3(cloud.info.s3, { method: 'PUT', path: '/papers/secret', body, headers });
  await cloud.pileus(['backup', 'create', near('old.backup')], { input });
});

afterAll(() => cloud.remove());

test('a command for data keys is referred to them', async () => {
  await expect(cloud.pileus(['master-key', 'rotate'])).rejects.toThrow('data-key rotate');
  await expect(cloud.pileus(['master-key', 'show', 'hr'])).rejects.toThrow('data-key show');
});

test('a replacement ends although the export of an abandoned one was supplied', async () => {
  fs.writeFileSync(near('abandoned'), (await machine.call('master-key-propose')).key);
  const { key } = await machine.call('master-key-propose');
  await machine.call('master-key-replace', { exported: key });
  await cloud.restart(['--master-key', near('abandoned')]);
  await until(async () => expect((await machine.call('master-key-show')).pending).toBeUndefined());
  await cloud.pileus(['master-key', 'replace', near('newest')]);
});

test('a start without the newest key is refused', async () => {
  await cloud.down();
  fs.rmSync(keyFile());
  await expect(cloud.restart()).rejects.toThrow('up --master-key FILE');
});

test('a zeroed salt is not exported, and does not refuse the right key', async () => {
  zero(join(cloud.data, 'secrets', 'salt'));
  await expect(cloud.pileus(['master-key', 'export'])).rejects.toThrow('salt is damaged');
  await cloud.restart(['--master-key', near('newest')]);
  const got = await machine.s3(cloud.info.s3, { method: 'GET', path: '/papers/secret' });
  expect(got.body).toEqual(body);
});

test('the restore of an older backup keeps a newer key whose file was zeroed', async () => {
  await cloud.down();
  zero(keyFile());
  await cloud.pileus(['backup', 'restore', near('old.backup'), '--take-over'], { input });
  expect(readExportedKey(keyFile())).toBe(readExportedKey(near('newest')));
});
