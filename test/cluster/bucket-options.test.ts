/** The options of `pileus bucket` as S3 clients see them. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { inParallel } from '#common';
import { fetch, request } from '#common/testing/http';
import { until } from '#common/testing/until';
import { pileus, TestCloud } from '../support/cloud.ts';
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

test('the options take effect', async () => {
  await bucket('create documents --versioning on --expire-versions-days 30');
  await bucket('set documents --encryption on --cors https://app.example.org');
  const { headers } = await send('PUT', '/documents/a', 'a', { origin: 'https://app.example.org' });
  expect(headers).toMatchObject({
    'x-amz-version-id': expect.any(String),
    'x-amz-server-side-encryption': 'AES256',
    'access-control-allow-origin': 'https://app.example.org',
    'access-control-expose-headers': expect.stringMatching(/Accept-Ranges.*Content-Range/),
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

test('du counts unfinished uploads, and expiry ends them', async () => {
  await bucket('create cache');
  const [, id] =
    /<UploadId>(.*?)</.exec(String((await send('POST', '/cache/job/a?uploads')).body)) ?? [];
  for (const part of [1, 2])
    await send('PUT', `/cache/job/a?partNumber=${part}&uploadId=${id}`, 'part');
  expect((await bucket('du cache')).stdout).toMatch(/^job\/ .* 8 B +1\ntotal .* 8 B +1$/m);
  await bucket('set cache --expire-days 1');
  await until(async () => !(await text('/cache?uploads')).includes('<Upload>'));
});

test('Object Lock keeps new versions', async () => {
  const { stdout } = await bucket('create kept --object-lock compliance:30d');
  expect(stdout).toMatch(/^Object Lock +compliance mode.* 30 days$/m);
  const { headers } = await send('PUT', '/kept/a', 'a');
  expect((await send('DELETE', `/kept/a?versionId=${headers['x-amz-version-id']}`)).status).toBe(
    403,
  );
  await bucket('set kept --object-lock on');
  expect(await text('/kept?object-lock')).not.toContain('Retention');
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

test('a restore fails if the versions of its time are gone', async () => {
  await bucket('create thinned --versioning on');
  const { headers } = await send('PUT', '/thinned/a', 'good');
  const at = new Date(Date.now() + 1_000);
  await until(() => Date.now() > at.getTime() + 1_000);
  await send('PUT', '/thinned/a', 'damaged');
  await send('DELETE', `/thinned/a?versionId=${headers['x-amz-version-id']}`);
  const { code, stdout } = await bucket(`restore thinned --at ${at.toISOString()} --yes`);
  expect([code, stdout]).toEqual([1, expect.stringContaining('Nothing can be restored')]);
});

test('a website is served at the address that the command prints', async () => {
  await bucket('create site --website on');
  for (const key of ['index.html', 'docs/index.html', '404.html'])
    await send('PUT', `/site/${key}`, key);
  await send('PUT', '/site/old', '', { 'x-amz-website-redirect-location': '/docs/' });
  const [own] = (await json('bucket show site')).website_urls;
  const visit = async (path: string) => {
    const base = /^\/~?site\b/.test(path) ? cloud.info.endpoints.s3 : own;
    const reply = await fetch(new URL(path, base), { redirect: 'manual' });
    return `${reply.status} ${reply.headers.get('location') ?? (await reply.text())}`;
  };
  const paths = ['/~site', '/', '/docs', '/docs/', '/old', '/missing'];
  expect(await Promise.all(paths.map(visit))).toEqual([
    ...[`302 ${own}`, '200 index.html', '302 /docs/', '200 docs/index.html'],
    ...['301 /docs/', '404 404.html'],
  ]);
  // Every worker sends a visitor by address to the same port, and serves the site there.
  const headers = { host: new URL(cloud.info.endpoints.s3).host.replace('.0.1:', '.0.2:') };
  const ports = new Set<string>();
  for (let round = 0; round < 6; round++) {
    const moved = await request(`${cloud.info.endpoints.s3}/~site/`, { headers });
    const { port } = new URL(String(moved.headers.location));
    await moved.body.dump();
    ports.add(port);
    expect(await visit(`//127.0.0.1:${port}/`)).toBe('200 index.html');
  }
  expect(ports.size).toBe(1);
  await bucket('public site off');
  expect(await visit('/')).toMatch(/^403 .*AccessDenied/);
  await bucket('set site --website on');
  await bucket('set site --website off');
  expect(await visit('/~site/')).toMatch(/^404 .*NoSuchWebsiteConfiguration/);
  expect(await visit('/site/index.html')).toMatch(/^403/);
});

const json = async (line: string) => JSON.parse(await cloud.pileus([...line.split(' '), '--json']));

test("an IAM user gets another project's bucket, and a tenant's user is not taken by its name", async () => {
  await bucket('create theirs --project tenant');
  const { s3: key } = await json('user create app --bucket documents --read-only');
  await json('user create squatter --bucket theirs');
  expect((await bucket('grant documents squatter')).stderr).toContain('tenant:squatter');
  const app = new S3Client(cloud.info.endpoints.s3, key);
  const status = async (method: string, path: string) => (await app.send({ method, path })).status;
  expect([await status('GET', '/documents/a'), await status('PUT', '/documents/b')]).toEqual([
    200, 403,
  ]);
  expect((await json('bucket grant theirs app')).grants).toHaveLength(2);
  expect([await status('PUT', '/theirs/b'), await status('GET', '/theirs/b')]).toEqual([200, 200]);
  await bucket('revoke theirs app');
  expect([await status('PUT', '/theirs/b'), await status('GET', '/theirs')]).toEqual([403, 403]);
  app.close();
});

test('with --bucket, --project only finds the bucket, and the key has no role there', async () => {
  await bucket('create orders --project tenant');
  const made = await json('user create agency --bucket theirs --read-only --project tenant');
  expect(made).toMatchObject({ project: 'tenant', role: 'iam' });
  const agency = new S3Client(cloud.info.endpoints.s3, made.s3);
  const status = async (method: string, path: string) =>
    (await agency.send({ method, path })).status;
  expect([
    await status('GET', '/theirs'),
    await status('PUT', '/theirs/c'),
    await status('GET', '/orders'),
    await status('DELETE', '/orders'),
  ]).toEqual([200, 403, 403, 403]);
  agency.close();
  for (const option of ['--role member', '--password a-long-one'])
    await expect(json(`user create other --bucket theirs ${option}`)).rejects.toThrow(
      'has no role, password or openrc',
    );
});

test('a printed right is what the user can do, whatever was asked for', async () => {
  const create = (words: string) => cloud.pileus(`user create ${words}`.split(' '));
  expect(await create('viewer --bucket orders --read-only')).toContain('orders (read-only)');
  expect(await create('writer --bucket orders')).toContain('orders (read and write)');
  const { s3: key } = await json('user create owner --project tenant --s3');
  const deny = { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject' };
  const body = JSON.stringify({ Statement: { ...deny, Resource: 'arn:aws:s3:::orders/paid/*' } });
  const owner = new S3Client(cloud.info.endpoints.s3, key);
  await owner.send({ method: 'PUT', path: '/orders?policy', body }).finally(() => owner.close());
  expect(await create('limited --bucket orders')).toContain('(list, read, write, delete some)');
  expect((await bucket('grant orders owner --read-only')).stdout).toContain(
    'owner (list, read, write, delete some, change-policy)',
  );
});

test('a rule that only moves objects is not shown as an expiry', async () => {
  await bucket('create moving');
  const move = '<Transition><Days>30</Days><StorageClass>STANDARD_IA</StorageClass></Transition>';
  const body = `<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>${move}</Rule></LifecycleConfiguration>`;
  const owner = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  await owner.send({ method: 'PUT', path: '/moving?lifecycle', body });
  const { stdout } = await bucket('set moving --expire-days 1w');
  expect(stdout).toMatch(/^expiry +objects after 7 days, [^,]*\ntransitions +1 rule of/m);
});

test('a printed openrc names its project as it is, for the shell that loads it', async () => {
  const project = '\u2068lab\u2069';
  const printed = await cloud.pileus(['user', 'create', 'marked', '--project', project]);
  expect(printed).toContain(`OS_PROJECT_NAME='${project}'`);
  expect(printed).toContain('\\u2068lab\\u2069 (');
});

test('only those who control a bucket restore it through the API', async () => {
  const { api } = cloud.info.endpoints;
  const statusFor = async (role: string, project: string) => {
    const name = `${role}-of-${project}`;
    await json(`user create ${name} --project ${project} --role ${role} --password a-long-one`);
    const headers = { 'x-auth-user': `${project}:${name}`, 'x-auth-key': 'a-long-one' };
    const login = await fetch(cloud.info.endpoints.swift_auth_v1, { headers });
    const token = String(login.headers.get('x-auth-token'));
    const reply = await fetch(`${api}/control/v1/buckets/theirs/restore`, {
      method: 'POST',
      headers: { 'x-auth-token': token, 'content-type': 'application/json' },
      body: JSON.stringify({ mode: 'undelete' }),
    });
    return reply.status;
  };
  await bucket('set theirs --versioning on');
  expect(await statusFor('reader', 'tenant')).toBe(403);
  expect(await statusFor('member', 'other')).toBe(404);
  expect(await statusFor('member', 'tenant')).toBe(202);
});
