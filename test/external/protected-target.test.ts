/** Backups in a real MinIO with Object Lock survive an intruder who has the cloud's key. */
// @covers cli/backup block-gateway/backup-stores

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { targetOpener } from '#server/interfaces/backup-target';
import { scratchFolder, type TestCloud } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { type MinioServer, rootKeys } from '../support/minio-server.ts';
import { startOffsite } from '../support/offsite.ts';
import { S3Client } from '../support/s3-client.ts';

const scratch = scratchFolder('protected-target');
const place = 's3://locked/a cloud';
const timeoutMs = 600_000;
const writer = { access_key: 'writer', secret_key: 'for-the-cloud' };
let minio: MinioServer;
let cloud: TestCloud;

beforeAll(async () => {
  minio = await startOffsite(join(scratch, 'minio'));
  await minio.must('PUT', '/locked', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await minio.must(
    'PUT',
    '/locked?object-lock=',
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>2</Days></DefaultRetention></Rule></ObjectLockConfiguration>',
  );
  const user = { secretKey: writer.secret_key, status: 'enabled' };
  await minio.admin('add-user?accessKey=writer', user, { encrypts: true });
  await deny('s3:DeleteObject');
  await minio.admin('set-user-or-group-policy?policyName=own&userOrGroup=writer&isGroup=false');
  cloud = await startStorage('protected-target');
}, timeoutMs);
afterAll(async () => {
  await cloud?.remove();
  await minio?.stop();
  fs.rmSync(scratch, { recursive: true });
});

async function deny(action: string): Promise<void> {
  const Resource = ['arn:aws:s3:::*'];
  const Statement = [
    { Effect: 'Allow', Action: ['s3:*'], Resource },
    { Effect: 'Deny', Action: [action], Resource },
  ];
  await minio.admin('add-canned-policy?name=own', { Version: '2012-10-17', Statement });
}

const backup = (keys: typeof writer, ...words: string[]) =>
  cloud.pileus(['backup', ...words], {
    input: 'a long passphrase\n',
    env: {
      AWS_ENDPOINT_URL: minio.url,
      AWS_ACCESS_KEY_ID: keys.access_key,
      AWS_SECRET_ACCESS_KEY: keys.secret_key,
    },
  });

const storeOf = (prefix: string, asOfMs?: number) =>
  targetOpener({ clock: systemClock, random: systemRandom })({
    ...{ endpoint: minio.url, accessKey: writer.access_key, secretKey: writer.secret_key },
    ...{ bucket: 'locked', prefix, ...(asOfMs && { asOfMs }) },
  });

const own = (method: string, path: string, body = '') =>
  new S3Client(cloud.info.endpoints.s3, cloud.info.s3).send({ method, path, body });

test('`protect` checks the key, and says what the target keeps', {
  timeout: timeoutMs,
}, async () => {
  await expect(backup(writer, 'protect', place)).rejects.toThrow('Allow s3:DeleteObject');
  await expect(backup(rootKeys, 'protect', 's3://typo/cloud')).rejects.toThrow('--create-bucket');
  expect((await minio.s3.send({ method: 'HEAD', path: '/typo' })).status).toBe(404);
  expect(await backup(rootKeys, 'protect', 's3://typo/cloud', '--create-bucket')).toContain(
    'keeps no versions',
  );
  expect(await backup(rootKeys, 'protect', 's3://locked/root')).toContain(
    'may also delete versions',
  );
  await deny('s3:DeleteObjectVersion');
  for (const path of ['/papers', '/papers/letter']) await own('PUT', path, path.slice(8));
  await cloud.pileus(['volume', 'create', 'data', '--size', '1GiB']);
  const said = await backup(writer, 'protect', place, '--wait');
  expect(said).toMatch(/pruning frees no space.*Object Lock holds each file for 2 days/s);
  expect(said).not.toContain('may also delete versions');
});

test('the cloud comes back after all files are overwritten or deleted', {
  timeout: timeoutMs,
}, async () => {
  await cloud.down();
  fs.rmSync(cloud.data, { recursive: true });
  const store = storeOf('a cloud');
  for await (const page of store.pages({ prefix: '' }))
    for (const { name } of page)
      await (name.startsWith('data/')
        ? store.put(name, [Buffer.from('ransom')])
        : store.delete(name));
  const refusal = await backup(writer, 'restore', place).catch(String);
  const [asOf = '', time = ''] = /--as-of \S+Z/.exec(refusal)?.[0].split(' ') ?? [];
  await expect(backup(writer, 'list', place)).rejects.toThrow(`--as-of ${time}`);
  expect(await backup(writer, 'list', place, asOf, time)).toContain('complete');
  await backup(writer, 'restore', place, asOf, time);
  await cloud.restart();
  expect(await backup(writer, 'status', '--wait')).toContain('has ended');
  expect(String((await own('GET', '/papers/letter')).body)).toBe('letter');
  expect(await cloud.pileus(['volume', 'list'])).toMatch(/data .*available/);
  expect(await backup(writer, 'verify', place, '--all', asOf, time)).toContain('No damage');
  await backup(writer, 'take-over');
  await backup(writer, 'protect', 's3://locked/again', '--wait');
});

test('an earlier state is found behind a page of later versions', {
  timeout: timeoutMs,
}, async () => {
  const store = storeOf('pages');
  for (const name of ['a', 'b']) await store.put(name, [Buffer.from(name)]);
  const listed = String((await minio.must('GET', '/locked?list-type=2&prefix=pages%2Fb')).body);
  const past = storeOf('pages', Date.parse(/<LastModified>(.*?)</.exec(listed)?.[1] ?? ''));
  await store.get('b');
  for (let count = 0; count < 1_001; count++) await store.put('a', []);
  expect(String(await past.get('a'))).toBe('a');
  expect(await past.list('')).toEqual(['a', 'b'].map((name) => ({ name, bytes: 1 })));
  expect(await past.has('c')).toBe(false);
});
