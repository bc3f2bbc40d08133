/** Each way in which a stranger can read a bucket, before and after it is made private. */
import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { formCall } from '../s3/testing/credentials.ts';
import { createIamUser, policyOf } from '../s3/testing/iam-client.ts';
import { blueKey, type S3TestServer, startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { type Call, send, signCall } from '../s3/testing/signed-client.ts';
import { bucketAdmin } from './bucket-admin.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

const account = 'AUTH_blue';
const expires = 2_000_000_000;
const admin = () => bucketAdmin(world.objects, { clock: systemClock });
const levelOf = async (container: string) =>
  (await admin().showPublic({ account, container })).level;

async function put(path: string, rest: Partial<Call> = {}): Promise<void> {
  expect((await send(world, { method: 'PUT', path, ...rest })).status).toBeLessThan(300);
}

async function post(path: string, headers: object): Promise<void> {
  const sent = { method: 'POST', headers: { 'x-auth-token': 'token-blue', ...headers } };
  expect((await fetch(`${world.swift}/${account}${path}`, sent)).status).toBe(204);
}

const sign = (digest: string, key: string, text: string) => createHmac(digest, key).update(text);

function temporaryUrl(bucket: string, key: string): string {
  const path = `${account}/${bucket}/a`;
  const signature = sign('sha256', key, `GET\n${expires}\n/v1/${path}`).digest('hex');
  return `${world.swift}/${path}?temp_url_sig=${signature}&temp_url_expires=${expires}`;
}

const presigned = (bucket: string): string =>
  world.endpoint + signCall(world, { path: `/${bucket}/a`, presign: true }).path;

function presignedV2(bucket: string, key = blueKey): string {
  const Signature = sign('sha1', key.secret, `GET\n\n\n${expires}\n/${bucket}/a`).digest('base64');
  const query = { AWSAccessKeyId: key.accessKey, Expires: String(expires), Signature };
  return `${world.endpoint}/${bucket}/a?${new URLSearchParams(query)}`;
}

const policyFor = (bucket: string, key: string, more = {}) => {
  const Resource = `arn:aws:s3:::${bucket}/${key}`;
  return {
    body: policyOf({ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource, ...more }),
  };
};

async function isServed(url: string): Promise<boolean> {
  const answer = await fetch(url, { headers: { referer: 'https://friend.example/' } });
  await answer.arrayBuffer();
  return answer.ok;
}

/** Opens the bucket in every way. The result names the ways that still work. */
async function openBucket(bucket: string): Promise<() => Promise<string[]>> {
  await put(`/${bucket}`);
  for (const key of ['a', 'by-policy']) await put(`/${bucket}/${key}`);
  await put(`/${bucket}/by-acl`, { headers: { 'x-amz-acl': 'public-read' } });
  await put(`/${bucket}?policy`, policyFor(bucket, 'by-policy'));
  await admin().setOptions({ account, container: bucket }, { website: true });
  await post('', { 'x-account-meta-temp-url-key': bucket });
  await post(`/${bucket}`, {
    'x-container-meta-temp-url-key-2': 'own',
    'x-container-read': '.r:friend.example',
  });
  const urls = Object.entries({
    acl: `${world.endpoint}/${bucket}/by-acl`,
    policy: `${world.endpoint}/${bucket}/by-policy`,
    site: `${world.endpoint}/~${bucket}/by-acl`,
    referrer: `${world.swift}/${account}/${bucket}/a`,
    containerKey: temporaryUrl(bucket, 'own'),
    accountKey: temporaryUrl(bucket, bucket),
    presigned: presigned(bucket),
    presignedV2: presignedV2(bucket),
  });
  const form = formCall(bucket, { key: 'posted' }, { key: blueKey });
  return async () => {
    const open: string[] = [];
    for (const [way, url] of urls) if (await isServed(url)) open.push(way);
    return (await send(world, form)).status < 300 ? [...open, 'form'] : open;
  };
}

test.each([
  ['public-off', true],
  ['website-off', true],
  ['public-ends', false],
  ['website-ends', false],
])('%s closes every way, and keeps the links: %s', async (bucket, keepLinks) => {
  const path = { account, container: bucket };
  const ways = await openBucket(bucket);
  expect([await levelOf(bucket), (await ways()).length]).toEqual(['custom', 9]);
  if (bucket.startsWith('public')) await admin().setPublic(path, { access: 'off', keepLinks });
  else await admin().setOptions(path, { website: false, keepLinks });
  const links = ['containerKey', 'accountKey', 'presigned', 'presignedV2', 'form'];
  expect([await levelOf(bucket), await ways()]).toEqual(
    keepLinks ? ['links', links] : ['off', ['presignedV2', 'form']],
  );
  expect(await isServed(presigned(bucket))).toBe(true);
  await admin().endLinks(path);
  await admin().setPublic(path, { access: 'off' });
  expect([await levelOf(bucket), await ways()]).toEqual(['off', []]);
});

test('ending links closes only links, and only those that exist for this bucket', async () => {
  const ways = await openBucket('shared');
  await put('/other');
  await put('/other/a');
  const others = [presigned('other'), presignedV2('other'), temporaryUrl('other', 'shared')];
  await admin().endLinks({ account, container: 'shared' });
  const fresh = presigned('shared');
  expect(await ways()).toEqual(['acl', 'policy', 'site', 'referrer']);
  expect(await (await fetch(presignedV2('shared'))).text()).toContain('a new link with Version 4');
  for (const url of [...others, fresh]) expect(await isServed(url), url).toBe(true);
  await post('', { 'x-account-meta-temp-url-key': 'next' });
  expect(await isServed(temporaryUrl('shared', 'next'))).toBe(true);
});

test('a link of Version 2 works if IAM generated its key after the links were ended', async () => {
  const end = () => admin().endLinks({ account, container: 'legacy' });
  await put('/legacy');
  await put('/legacy/a');
  await end();
  const { key } = await createIamUser(world, 'app', {
    Effect: 'Allow',
    Action: 's3:*',
    Resource: '*',
  });
  const link = presignedV2('legacy', key);
  expect(await isServed(link)).toBe(true);
  await end();
  expect(await isServed(link)).toBe(false);
});

test('Version 2 can be allowed again, which revives no other link', async () => {
  const path = { account, container: 'lifted' };
  const ways = await openBucket('lifted');
  await admin().setPublic(path, { access: 'off' });
  await admin().endLinks(path);
  await admin().allowV2Links(path);
  // The form is signed with Version 2 too.
  expect(await ways()).toEqual(['presignedV2', 'form']);
});

test('a key that is set again revives no ended link', async () => {
  const ways = await openBucket('again');
  const end = () => admin().endLinks({ account, container: 'again' });
  await end();
  await post('', { 'x-account-meta-temp-url-key': 'between' });
  await end();
  await post('', { 'x-account-meta-temp-url-key': 'again' });
  const headers = { 'x-auth-token': 'token-blue', 'x-container-meta-temp-url-key': 'own' };
  const answer = await fetch(`${world.swift}/${account}/again`, { method: 'POST', headers });
  expect([answer.status, await answer.text()]).toEqual([409, expect.stringContaining('a new key')]);
  expect(await ways()).toEqual(['acl', 'policy', 'site', 'referrer']);
});

test('a bucket is called private only while nothing admits a stranger', async () => {
  const path = { account, container: 'site' };
  await post('', { 'x-remove-account-meta-temp-url-key': 'x' });
  const system = await admin().newFields();
  await world.objects.containers.create({ account, name: 'first', system });
  expect(await levelOf('first')).toBe('off');
  await put('/later');
  await put('/later/a', { headers: { 'x-amz-acl': 'private' } });
  expect(await levelOf('later')).toBe('off');
  await put('/later/a?acl', { headers: { 'x-amz-acl': 'authenticated-read' } });
  await put('/later');
  await fetch(`${world.swift}/${account}/later`, {
    method: 'PUT',
    headers: { 'x-auth-token': 'token-blue' },
  });
  expect(await levelOf('later')).toBe('per-object');
  await put('/site');
  await put('/site/a', { headers: { 'x-amz-acl': 'public-read' } });
  await admin().setOptions(path, { website: false });
  expect([await levelOf('site'), await isServed(`${world.endpoint}/site/a`)]).toEqual([
    'per-object',
    true,
  ]);
  const body =
    '<WebsiteConfiguration><IndexDocument><Suffix>a</Suffix></IndexDocument></WebsiteConfiguration>';
  await put('/site?website', { body });
  await admin().setOptions(path, { website: false });
  expect([await levelOf('site'), await isServed(`${world.endpoint}/site/a`)]).toEqual([
    'off',
    false,
  ]);
  await post('/site', { 'x-container-meta-temp-url-key': 'new' });
  expect(await levelOf('site')).toBe('links');
  const Condition = { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  await put('/site?policy', policyFor('site', '*', { Condition }));
  expect([await levelOf('site'), await isServed(`${world.endpoint}/site/a`)]).toEqual([
    'custom',
    true,
  ]);
});
