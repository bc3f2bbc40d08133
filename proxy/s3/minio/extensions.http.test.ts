/** MinIO's extensions are served or refused, never ignored. */
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { type Header, pack } from 'tar-stream';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import {
  redKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';

const statement = (Effect: string, Action: string, Resource: string) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect, Action, Resource }] });
const oneBucket = statement('Allow', 's3:*', 'arn:aws:s3:::taken');
/** Keys of the project `blue`, by their policies. */
const restricted: Readonly<Record<string, readonly string[]>> = {
  ONE: [oneBucket],
  NONE: [],
  DENIED: [oneBucket, statement('Deny', 's3:ListAllMyBuckets', '*')],
};

let world: S3TestServer;
beforeAll(async () => {
  const s3Secret: typeof testAuthenticator.s3Secret = async (accessKey) => {
    const policies = restricted[accessKey];
    const key = await testAuthenticator.s3Secret(policies ? 'BLUE1KEY' : accessKey);
    return key && policies ? { ...key, identity: { ...key.identity, policies } } : key;
  };
  world = await startS3TestServer({ authenticator: { s3Secret }, proxy: { blobDeleteDelayMs: 0 } });
  await call('PUT', '/taken');
  await call('PUT', '/taken/a', { body: 'a' });
});
afterAll(() => world.close());

const call = (method: string, path: string, more: Partial<Call> = {}) =>
  send(world, { method, path, ...more });
const keysOf = async (path: string) => texts(await call('GET', path), 'Key');
const extracts = { 'x-amz-meta-snowball-auto-extract': 'true' };

test.each([
  ['GET', '/taken/a', { 'x-minio-extract': 'true' }, 'ZIP'],
  ['DELETE', '/taken/a', { 'x-minio-force-delete': 'true' }, 'forced deletion'],
  ['DELETE', '/taken', { 'x-minio-force-delete': 'true' }, 'not empty'],
  ['PUT', '/taken', { 'x-minio-force-create': 'true' }, 'forced creation'],
  ['PUT', '/taken/a', { 'x-minio-source-mtime': '2020-01-01T00:00:00Z' }, 'modification time'],
  ['PUT', '/taken/a', { 'x-minio-source-etag': 'abc' }, 'ETag'],
  ['PUT', '/taken/a', { 'x-minio-meta-color': 'red' }, 'x-minio-meta-color'],
  ['DELETE', '/taken/a', { 'x-minio-source-deletemarker': 'true' }, 'deletemarker'],
  ['PUT', '/taken/a?versionId=0123456789abcdef', {}, 'version ID'],
  ['POST', '/taken/a?uploads', extracts, 'single PUT'],
  ['GET', '/taken/a?lambdaArn=x', {}, 'lambda'],
  ['GET', '/taken?replication-metrics=2', {}, 'replication API'],
])('%s %s with %o is refused', async (method, path, headers, cause) => {
  const answer = await call(method, path, { headers });
  expect([answer.status, answer.text]).toEqual([501, expect.stringContaining(cause)]);
  expect((await call('GET', '/taken/a')).text).toBe('a');
});

test('a fan-out form is refused', async () => {
  const body = new FormData();
  body.set('key', 'fan');
  body.set('x-minio-fanout-list', '{"key":"b"}');
  body.set('file', new Blob(['x']));
  const form = new Response(body);
  const headers = { 'content-type': form.headers.get('content-type') ?? '' };
  const answer = await call('POST', '/taken', {
    headers,
    body: await form.text(),
    anonymous: true,
  });
  expect(answer.text).toContain('fan-out');
});

test("an empty bucket can be deleted by force, and a MinIO server's replicas are taken", async () => {
  await call('PUT', '/empty');
  const force = { 'x-minio-force-delete': 'true' };
  expect((await call('DELETE', '/empty', { headers: force })).status).toBe(204);
  const headers = { 'x-amz-replication-status': 'REPLICA', 'x-minio-source-etag': 'abc' };
  expect((await call('PUT', '/taken/replica?versionId=1', { headers })).status).toBe(200);
});

describe('auto-extract', () => {
  type Entry = readonly [Partial<Header> & { name: string }, (string | Buffer)?];
  function tar(...entries: Entry[]): Promise<Buffer> {
    const archive = pack();
    for (const [header, body = ''] of entries) archive.entry(header, body);
    archive.finalize();
    return buffer(archive as AsyncIterable<Buffer>);
  }
  async function upload(bucket: string, body: Buffer, more: Partial<Call> = {}) {
    await call('PUT', `/${bucket}`);
    const headers = { ...extracts, ...more.headers };
    return await call('PUT', `/${bucket}/batch.tar`, { ...more, body, headers });
  }
  const three = () =>
    tar([{ name: 'in/a' }, 'a'], [{ name: 'out/b' }, 'b'], [{ name: 'in/c' }, 'c']);

  test.each([
    ['plain', (bytes: Buffer) => bytes, {}],
    ['gzip', gzipSync, { 'x-amz-server-side-encryption': 'AES256' }],
    ['zstd', zstdCompressSync, {}],
  ])('stores the files of a %s archive, and not the archive', async (bucket, compress, sse) => {
    const large = randomBytes(200_000);
    const blobs = world.cluster.stored.size;
    const pax = { 'minio.metadata.X-Amz-Meta-Team': 'red' };
    const archive = await tar(
      [{ name: './a.txt' }, 'old'],
      [{ name: 'dir', type: 'directory' }],
      [{ name: 'link', type: 'symlink', linkname: 'a.txt' }],
      [{ name: '../../large' }, large],
      [{ name: 'a.txt', pax }, 'new'],
    );
    const headers = { 'x-amz-meta-minio-snowball-prefix': 'p', 'x-amz-tagging': 'k=v', ...sse };
    expect((await upload(bucket, compress(archive), { headers })).text).toBe('');
    expect(await keysOf(`/${bucket}`)).toEqual(['p/a.txt', 'p/dir/', 'p/large']);
    expect((await call('GET', `/${bucket}/p/large`)).body.equals(large)).toBe(true);
    const small = await call('GET', `/${bucket}/p/a.txt`);
    expect(small.text).toBe('new');
    const fields = { 'content-type': 'text/plain', 'x-amz-tagging-count': '1', ...sse };
    expect(small.headers).toMatchObject({ ...fields, 'x-amz-meta-team': 'red' });
    await until(() => expect(world.cluster.stored.size).toBe(blobs + 1));
  });

  test('stores nothing of an archive that is damaged or does not match its signature', async () => {
    const whole = await three();
    const headers = { 'x-amz-content-sha256': '0'.repeat(64) };
    expect((await upload('bad', whole, { headers })).code).toBe('XAmzContentSHA256Mismatch');
    for (const body of [
      whole.subarray(0, 1_600),
      gzipSync(whole).subarray(0, -9),
      Buffer.from('no'),
    ])
      expect((await upload('bad', body)).text).toContain('not a valid tar file');
    expect((await upload('bad', Buffer.from('ff06000053', 'hex'))).text).toContain('S2');
    const versioned = await tar([{ name: 'a', pax: { 'minio.versionId': '1' } }]);
    expect((await upload('bad', versioned)).status).toBe(501);
    expect(await keysOf('/bad')).toEqual([]);
  });

  test("checks each key against the caller's rights", async () => {
    await call('PUT', '/shared');
    const Resource = ['arn:aws:s3:::shared/in/*', 'arn:aws:s3:::shared/batch.tar'];
    const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:PutObject', Resource }];
    await call('PUT', '/shared?policy', { body: JSON.stringify({ Statement }) });
    expect((await upload('taken', await three(), { key: redKey })).code).toBe('AccessDenied');
    const denied = await upload('shared', await three(), { key: redKey });
    expect([denied.code, denied.text]).toEqual(['AccessDenied', expect.stringContaining('out/b')]);
    expect(await keysOf('/shared')).toEqual([]);
    const headers = { 'x-amz-meta-minio-snowball-ignore-errors': 'true' };
    await upload('shared', await three(), { key: redKey, headers });
    expect(await keysOf('/shared')).toEqual(['in/a', 'in/c']);
  });

  test('charges the unpacked size to the quota', async () => {
    const headers = { 'x-auth-token': 'token-blue', 'x-container-meta-quota-bytes': '100000' };
    await fetch(`${world.swift}/AUTH_blue/small`, { method: 'PUT', headers });
    const bomb = gzipSync(await tar([{ name: 'zeros' }, Buffer.alloc(200_000)]));
    expect((await upload('small', bomb)).code).toBe('QuotaExceeded');
    expect(await keysOf('/small')).toEqual([]);
  });
});

test('metadata=true lists the metadata and tags that the caller may read', async () => {
  await call('PUT', '/found', { headers: { 'x-amz-acl': 'public-read' } });
  const headers = { 'x-amz-meta-team': 'r&d', 'x-amz-tagging': 'a=b&c=d' };
  await call('PUT', '/found/a', { headers });
  for (const listing of ['list-type=2', 'versions']) {
    const answer = await call('GET', `/found?${listing}&metadata=true`);
    const shown = [texts(answer, 'X-Amz-Meta-Team'), texts(answer, 'UserTags')];
    expect(shown).toEqual([['r&amp;d'], ['a=b&amp;c=d']]);
  }
  const foreign = await call('GET', '/found?list-type=2&metadata=true', { anonymous: true });
  expect([texts(foreign, 'Key'), foreign.text.includes('<User')]).toEqual([['a'], false]);
});

test('metadata=true ends a page early if the metadata is long, and skips no key', async () => {
  await call('PUT', '/wordy');
  const keys = Array.from({ length: 100 }, (_, at) => `${100 + at}`);
  const headers = { 'content-disposition': '"'.repeat(7000) };
  for (const key of keys) await call('PUT', `/wordy/${key}`, { headers });
  for (const [listing, parameter, element] of [
    ['list-type=2', 'continuation-token', 'NextContinuationToken'],
    ['versions', 'key-marker', 'NextKeyMarker'],
  ] as const) {
    const path = `/wordy?${listing}&metadata=true`;
    const first = await call('GET', path);
    const next = encodeURIComponent(texts(first, element)[0] ?? '');
    const pages = [first, await call('GET', `${path}&${parameter}=${next}`)];
    const all = (name: string) => pages.flatMap((page) => texts(page, name));
    expect([all('IsTruncated'), all('Key')]).toEqual([['true', 'false'], keys]);
    expect(all('content-disposition')).toHaveLength(keys.length);
  }
});

test('keys that are excluded from versioning get neither versions nor delete markers', async () => {
  const configure = (inner: string) =>
    call('PUT', '/spark?versioning', {
      body: `<VersioningConfiguration>${inner}</VersioningConfiguration>`,
    });
  const excluded =
    '<ExcludedPrefixes><Prefix>*/_tmp/</Prefix></ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders>';
  await call('PUT', '/spark');
  expect((await configure(`<Status>Suspended</Status>${excluded}`)).status).toBe(400);
  await configure(`<Status>Enabled</Status>${excluded}`);
  expect((await call('GET', '/spark?versioning')).text).toContain(excluded);
  for (const key of ['job/_tmp/a', 'job/_tmp/b', 'job/', 'job/out'])
    for (const body of ['1', '2']) await call('PUT', `/spark/${key}`, { body });
  await call('DELETE', '/spark/job/_tmp/b');
  expect(await keysOf('/spark?versions')).toEqual(['job/', 'job/_tmp/a', 'job/out', 'job/out']);
  const body =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
  expect((await call('PUT', '/spark?object-lock', { body })).code).toBe('InvalidBucketState');
  await configure('<Status>Enabled</Status>');
  await call('PUT', '/spark/job/_tmp/a');
  expect(await keysOf('/spark?versions&prefix=job/_')).toHaveLength(2);
  await call('PUT', '/spark?object-lock', { body });
  expect((await configure(`<Status>Enabled</Status>${excluded}`)).code).toBe('InvalidBucketState');
});

test('a key for one bucket lists that bucket, unless listing is denied', async () => {
  await call('PUT', '/unseen');
  const list = (accessKey: string, path = '/') =>
    call('GET', path, { key: { accessKey, secret: 'bluesecret1', project: 'blue' } });
  expect(texts(await list('ONE'), 'Name')).toEqual(['taken']);
  const page = await list('ONE', '/?max-buckets=1');
  expect([texts(page, 'Name'), texts(page, 'ContinuationToken')]).toEqual([['taken'], []]);
  for (const accessKey of ['NONE', 'DENIED']) expect((await list(accessKey)).status).toBe(403);
});
