/** A project's quota, as S3 and Swift enforce and show it. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { type S3TestServer, startS3TestServer } from './testing/s3-test-server.ts';
import { type Call, send, texts } from './testing/signed-client.ts';

const account = 'AUTH_blue';
let world: S3TestServer;
beforeEach(async () => {
  world = await startS3TestServer();
  await s3('PUT', '/box');
});
afterEach(() => world.close());

const s3 = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });

async function swift(method: string, path: string, { headers = {}, body = '' } = {}) {
  const answer = await fetch(`${world.swift}/${account}${path}`, {
    method,
    headers: { 'x-auth-token': 'token-blue', ...headers },
    ...(method === 'PUT' ? { body } : {}),
  });
  return { status: answer.status, headers: answer.headers, text: await answer.text() };
}

const limit = (system: Record<string, string>) =>
  world.objects.accounts.update(account, () => ({ system }));
const used = async () => Number((await swift('HEAD', '')).headers.get('x-account-bytes-used'));
const body = '0123456789';

const enableVersioning = () =>
  s3('PUT', '/box?versioning', {
    body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  });

async function uploadPart(): Promise<string> {
  const path = `/box/big?uploadId=${texts(await s3('POST', '/box/big?uploads'), 'UploadId')}`;
  expect((await s3('PUT', `${path}&partNumber=1`, { body })).status).toBe(200);
  return path;
}

test('versions and parts count, and every view shows the same figure', async () => {
  await enableVersioning();
  await limit({ 'quota-bytes': '35' });
  await uploadPart();
  for (const code of [undefined, undefined, 'QuotaExceeded'])
    expect((await s3('PUT', '/box/same', { body })).code).toBe(code);
  expect((await swift('PUT', '/box/same', { body })).status).toBe(413);
  expect((await s3('PUT', '/box/same', { body })).text).toContain('quota of the project is 35 B,');
  expect([
    await used(),
    Number((await swift('HEAD', '/box')).headers.get('x-container-bytes-used')),
    JSON.parse((await swift('GET', '?format=json')).text)[0].bytes,
    (await world.objects.accounts.usage(account)).bytes,
  ]).toEqual([30, 30, 30, 30]);
});

test("an account's count includes versions, and S3 obeys the quota of a storage policy", async () => {
  await enableVersioning();
  await limit({ 'quota-count-policy-default': '2', 'quota-bytes-policy-cold': '0' });
  for (const code of [undefined, undefined, 'QuotaExceeded'])
    expect((await s3('PUT', '/box/same', { body })).code).toBe(code);
});

test('a project over its quota can read, delete, abort and complete', async () => {
  await enableVersioning();
  const version = (await s3('PUT', '/box/a', { body })).headers['x-amz-version-id'];
  const [aborted, completed] = [await uploadPart(), await uploadPart()];
  await limit({ 'quota-bytes': '1', 'quota-count': '0' });
  // With the six that it has, the project has as many entries as it may.
  await world.objects.quotas.claim(await world.objects.containers.open(account, 'box'), {
    entries: 994,
  });
  expect((await s3('GET', '/box/a')).text).toBe(body);
  const marker = (await s3('DELETE', '/box/a')).headers['x-amz-version-id'];
  expect((await s3('DELETE', '/box/a')).code).toBe('QuotaExceeded');
  expect((await s3('DELETE', aborted)).status).toBe(204);
  const [etag] = texts(await s3('GET', completed), 'ETag');
  const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  expect(texts(await s3('POST', completed, { body: parts }), 'Key')).toEqual(['big']);
  for (const id of [marker, version])
    expect((await s3('DELETE', `/box/a?versionId=${id}`)).status).toBe(204);
  expect(await used()).toBe(10);
});

test.each(['history', 'versions'])(
  'a %s archive fills the quota, and deleting still works',
  async (mode) => {
    await swift('PUT', '/current', { headers: { [`x-${mode}-location`]: 'box' } });
    await limit({ 'quota-bytes': '30' });
    for (const status of [201, 201, 201, 413])
      expect((await swift('PUT', '/current/a', { body })).status).toBe(status);
    expect(await used()).toBe(30);
    await limit({ 'quota-bytes': '1' });
    expect(
      (await swift('DELETE', '/current/a', { headers: { 'x-if-delete-at': '1' } })).status,
    ).toBe(412);
    expect(await used()).toBe(30);
    expect((await swift('DELETE', '/current/a')).status).toBe(204);
    expect(await used()).toBe(mode === 'history' ? 30 : 20);
  },
);

test('access logs are not written beyond the quota', async () => {
  await s3('PUT', '/logs');
  const target = '<TargetBucket>logs</TargetBucket><TargetPrefix>l/</TargetPrefix>';
  const logging = `<BucketLoggingStatus><LoggingEnabled>${target}</LoggingEnabled></BucketLoggingStatus>`;
  expect((await s3('PUT', '/box?logging', { body: logging })).status).toBe(200);
  const logged = async () => {
    await s3('GET', '/box');
    await world.flushLogs();
    return await used();
  };
  const bytes = await logged();
  expect(bytes).toBeGreaterThan(0);
  await limit({ 'quota-bytes': String(bytes) });
  expect(await logged()).toBe(bytes);
});
