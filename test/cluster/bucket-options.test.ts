/** The options of `pileus bucket` as S3 clients see them, and the page that teaches them. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { inParallel } from '#common';
import { until } from '#common/testing/until';
import { pileus, root, TestCloud } from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';

let cloud: TestCloud;
let s3: S3Client;

beforeAll(async () => {
  const settings =
    's3: { lifecycleDayS: 1, lifecycleRestS: 1 }\ncloud: { replicas: 1, devices: 1 }';
  cloud = await TestCloud.start('bucket-options', settings, ['--only', 'storage']);
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3, { pooled: true });
});
afterAll(async () => {
  s3?.close();
  await cloud?.remove();
});

const bucket = (line: string) => pileus(['bucket', ...line.split(' '), '--data', cloud.data]);
const send = (method: string, path: string, body = '', headers = {}) =>
  s3.send({ method, path, body, headers });
const text = async (path: string) => String((await send('GET', path)).body);

test('the commands of the page run as printed, and take effect', async () => {
  const page = fs.readFileSync(join(root, 'docs/operator/buckets.md'), 'utf8');
  const lines = page.match(/(?<=^\.\/pileus bucket ).*/gm) ?? [];
  expect(lines.length).toBeGreaterThan(5);
  for (const line of lines) expect(await bucket(line), line).toMatchObject({ code: 0 });
  const { headers } = await send('PUT', '/documents/a', 'a', { origin: 'https://app.example.org' });
  expect(headers).toMatchObject({
    'x-amz-version-id': expect.any(String),
    'x-amz-server-side-encryption': 'AES256',
    'access-control-allow-origin': 'https://app.example.org',
  });
  expect((await bucket('show documents')).stdout).toContain('old versions after 30 days');
});

test("expiry deletes objects, and keeps a client's rules", async () => {
  const rule =
    '<Rule><ID>theirs</ID><Filter><Prefix>x</Prefix></Filter><Status>Enabled</Status><Expiration><Days>900</Days></Expiration></Rule>';
  await bucket('create logs');
  await send('PUT', '/logs?lifecycle', `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`);
  await send('PUT', '/logs/old', 'old');
  await bucket('set logs --expire-days 1');
  await until(async () => (await send('HEAD', '/logs/old')).status === 404);
  await bucket('set logs --expire-days none');
  expect((await text('/logs?lifecycle')).match(/<ID>.*?</g)).toEqual(['<ID>theirs<']);
});

test('an option without effect is refused', async () => {
  await send('PUT', '/locked', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  const refused = [
    'set logs',
    'set logs --expire-versions-days 3',
    'set logs --cors app.example.org',
    'set locked --versioning off',
  ];
  for (const line of refused) expect((await bucket(line)).code, line).not.toBe(0);
  expect(await text('/locked?versioning')).toContain('Enabled');
});

test('du sorts the folders by size, with old versions apart', async () => {
  await bucket('create sizes --versioning on');
  const objects = { 'a/1': 10, 'b/c/1': 300, 'b/2': 5, loose: 20, 'z/gone': 100 };
  await inParallel(Object.entries(objects), 5, ([key, size]) =>
    send('PUT', `/sizes/${key}`, 'x'.repeat(size)),
  );
  await send('DELETE', '/sizes/z/gone');
  const rows = async (line: string) => {
    const { folders, total } = JSON.parse((await bucket(`du ${line} --json`)).stdout);
    return [...folders, total].map((one) => Object.values(one).join(' '));
  };
  expect(await rows('sizes --top 3')).toEqual([
    'b/ 2 305 0 0',
    'z/ 0 0 1 100',
    ' 1 20 0 0',
    ' 4 335 1 100',
  ]);
  expect(await rows('sizes b')).toEqual(['b/c/ 1 300 0 0', 'b/ 1 5 0 0', 'b/ 2 305 0 0']);
});
