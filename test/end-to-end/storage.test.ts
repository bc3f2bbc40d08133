/** One storage cloud through Amazon's S3 SDK, Swift and NBD. */
// @covers common ring wire quorum storage-node replicator objects proxy block-gateway
// @covers membership server cli tools

import { createHmac } from 'node:crypto';
import { Readable } from 'node:stream';
import { GetObjectCommand, paginateListObjectsV2, type S3 } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { declaredMetrics } from '../coverage/declared-metrics.ts';
import { TestCloud, testWorkers } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { findUnknownMetrics } from '../support/monitoring-files.ts';
import { amazonS3, readObject } from './amazon-sdk.ts';
import { bytesOf, md5, mib } from './test-data.ts';

let cloud: TestCloud;
let machine: LoopbackMember;
let s3: S3;

beforeAll(async () => {
  cloud = await TestCloud.start('storage', '', ['--only', 'storage']);
  machine = new LoopbackMember(cloud);
  s3 = amazonS3(cloud.info.endpoints.s3, cloud.info.s3);
});
afterAll(() => cloud?.remove());

test('the cloud is healthy, with the requested number of workers', async () => {
  const status = JSON.parse(await cloud.pileus(['status', '--json']));
  expect(status).toMatchObject({ healthy: true, problems: [] });
  const headers = { authorization: `Bearer ${machine.read('secrets/metrics-token')?.trim()}` };
  const metrics = await (await fetch(cloud.info.endpoints.metrics, { headers })).text();
  expect(metrics.match(/^pileus_worker_cpu_seconds_total/gm)).toHaveLength(testWorkers);
  expect(findUnknownMetrics(metrics)).toEqual([]);
  // Those of the control plane's process come from prom-client.
  const exported = metrics.match(/(?<=^# TYPE )pileus_(?!control_plane_(process|nodejs))\w+/gm);
  expect(new Set(exported).difference(declaredMetrics())).toEqual(new Set());
  const devicesOf = (name: string) =>
    metrics.match(new RegExp(`(?<=^${name}{.*device=")\\w+`, 'gm'));
  expect(devicesOf('pileus_device_free_bytes')?.sort()).toEqual(
    devicesOf('pileus_disk_info')?.sort(),
  );
});

describe('S3', () => {
  const Bucket = 'photos';
  beforeAll(() => s3.createBucket({ Bucket }));

  test.each([0, 4096, 65_537, 3 * mib])('an object of %i bytes is read back', async (size) => {
    const [Key, Body] = [`größe/${size} + more.jpg`, bytesOf(size)];
    const details = { ContentType: 'image/jpeg', Metadata: { camera: 'x100' } };
    const { ETag, ChecksumCRC32 } = await s3.putObject({ Bucket, Key, Body, ...details });
    expect(ETag).toBe(`"${md5(Body)}"`);
    const head = await s3.headObject({ Bucket, Key, ChecksumMode: 'ENABLED' });
    expect(head).toMatchObject({ ContentLength: size, ETag, ChecksumCRC32, ...details });
    expect(md5(await readObject(s3, { Bucket, Key }))).toBe(md5(Body));
  });

  test('a stream is uploaded in chunks with a trailing checksum', async () => {
    const chunks = [bytesOf(100_000), bytesOf(70_000)];
    const object = { Bucket, Key: 'stream' };
    await s3.putObject({ ...object, Body: Readable.from(chunks), ContentLength: 170_000 });
    expect(md5(await readObject(s3, object))).toBe(md5(Buffer.concat(chunks)));
  });

  test('a multipart upload is read whole, across parts, and as a copy', async () => {
    const [object, Body] = [{ Bucket, Key: 'film' }, bytesOf(11 * mib)];
    const { ETag } = await new Upload({ client: s3, params: { ...object, Body } }).done();
    expect(ETag).toMatch(/-3"$/);
    const range = await readObject(s3, { ...object, Range: `bytes=${5 * mib - 8}-${5 * mib + 7}` });
    expect(range).toEqual(Body.subarray(5 * mib - 8, 5 * mib + 8));
    await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/film` });
    await s3.deleteObject(object);
    expect(md5(await readObject(s3, { Bucket, Key: 'copy' }))).toBe(md5(Body));
  });

  test('a listing is paged in order, and shows a batch deletion at once', async () => {
    const keys = Array.from({ length: 40 }, (_, at) => `list/${String(at).padStart(2, '0')}`);
    await Promise.all(keys.map((Key) => s3.putObject({ Bucket, Key, Body: Key })));
    await s3.deleteObjects({ Bucket, Delete: { Objects: keys.slice(30).map((Key) => ({ Key })) } });
    const listed = [];
    const pages = paginateListObjectsV2({ client: s3, pageSize: 7 }, { Bucket, Prefix: 'list/' });
    for await (const { Contents = [] } of pages) listed.push(...Contents.map(({ Key }) => Key));
    expect(listed).toEqual(keys.slice(0, 30));
  });

  test('of concurrent conditional writes, exactly one wins', async () => {
    const put = (Body: string) => s3.putObject({ Bucket, Key: 'lock', Body, IfNoneMatch: '*' });
    const bodies = ['a', 'b', 'c', 'd', 'e', 'f'];
    const results = await Promise.allSettled(bodies.map(put));
    const winners = bodies.filter((_, at) => results[at]?.status === 'fulfilled');
    expect(winners).toEqual([String(await readObject(s3, { Bucket, Key: 'lock' }))]);
  });

  test('a versioned bucket keeps the versions under a delete marker', async () => {
    const object = { Bucket: 'versioned', Key: 'note' };
    await s3.createBucket(object);
    await s3.putBucketVersioning({ ...object, VersioningConfiguration: { Status: 'Enabled' } });
    const { VersionId } = await s3.putObject({ ...object, Body: 'first' });
    await s3.putObject({ ...object, Body: 'second' });
    await s3.deleteObject(object);
    await expect(readObject(s3, object)).rejects.toMatchObject({ name: 'NoSuchKey' });
    expect(String(await readObject(s3, { ...object, VersionId }))).toBe('first');
    await expect(s3.deleteBucket(object)).rejects.toMatchObject({ name: 'BucketNotEmpty' });
  });

  test('an object is private, except by a presigned URL', async () => {
    const object = { Bucket, Key: 'private' };
    await s3.putObject({ ...object, Body: 'secret' });
    const url = await getSignedUrl(s3, new GetObjectCommand(object), { expiresIn: 3600 });
    expect(await (await fetch(url)).text()).toBe('secret');
    expect((await fetch(url.replace(/\?.*/, ''))).status).toBe(403);
    const user = { project: 'other', name: 'bob', password: 'a long password', s3: true };
    const { s3: keys = cloud.info.s3 } = await machine.call('user-create', {
      ...user,
      role: 'member',
    });
    const stranger = amazonS3(cloud.info.endpoints.s3, keys);
    await expect(readObject(stranger, object)).rejects.toMatchObject({ name: 'AccessDenied' });
  });
});

describe('Swift', () => {
  let session: { url: string; token: string };
  beforeAll(async () => {
    session = await cloud.session();
    await swift('PUT', '/papers');
  });

  async function swift(method: string, path: string, body?: Buffer | string, headers = {}) {
    const init = {
      method,
      body: body ?? null,
      headers: { 'x-auth-token': session.token, ...headers },
    };
    const response = await fetch(session.url + path, init);
    const bytes = Buffer.from(await response.arrayBuffer());
    return { status: response.status, headers: response.headers, bytes };
  }

  test('Swift and S3 share their objects', async () => {
    const body = bytesOf(200_000);
    expect((await swift('PUT', '/papers/a', body, { 'x-object-meta-by': 'ann' })).status).toBe(201);
    const object = { Bucket: 'papers', Key: 'a' };
    expect((await s3.headObject(object)).Metadata).toEqual({ by: 'ann' });
    expect(md5(await readObject(s3, object))).toBe(md5(body));
    await s3.putObject({ ...object, Key: 'b', Body: 'from S3' });
    expect(JSON.parse(String((await swift('GET', '/papers?format=json')).bytes))).toMatchObject([
      { name: 'a', bytes: 200_000, hash: md5(body) },
      { name: 'b', bytes: 7 },
    ]);
  });

  test('a body that does not match its ETag is not stored', async () => {
    const headers = { etag: md5(Buffer.from('other')) };
    expect((await swift('PUT', '/papers/torn', bytesOf(100_000), headers)).status).toBe(422);
    expect((await swift('GET', '/papers/torn')).status).toBe(404);
  });

  test('a static large object is read as one, also by a temporary URL', async () => {
    const segments = [bytesOf(mib), bytesOf(1000)];
    for (const [at, segment] of segments.entries())
      await swift('PUT', `/papers/part/${at}`, segment);
    const manifest = JSON.stringify(segments.map((_, at) => ({ path: `/papers/part/${at}` })));
    expect((await swift('PUT', '/papers/large?multipart-manifest=put', manifest)).status).toBe(201);
    await swift('POST', '/papers', undefined, { 'x-container-meta-temp-url-key': 'key' });
    const url = new URL(`${session.url}/papers/large`);
    const expires = 4_000_000_000;
    const signature = createHmac('sha256', 'key').update(`GET\n${expires}\n${url.pathname}`);
    url.search = `temp_url_sig=${signature.digest('hex')}&temp_url_expires=${expires}`;
    const read = Buffer.from(await (await fetch(url)).arrayBuffer());
    expect(md5(read)).toBe(md5(Buffer.concat(segments)));
  });
});

test('a volume is written over NBD, and a clone of its snapshot keeps the earlier content', async () => {
  const create = ['volume', 'create', '--name', 'disk', '--size', '1GiB', '--export', '--json'];
  const { nbd } = JSON.parse(await cloud.pileus(create));
  const [first, second, offset] = [bytesOf(mib), bytesOf(4096), 1000 * mib + 512];
  await withNbd(nbd, async (disk) => {
    expect(disk.sizeBytes).toBe(1024 * mib);
    await disk.write(offset, first);
    await disk.flush();
    await machine.call('volume-snapshot', { volume: 'disk', name: 'before' });
    await disk.write(offset, second);
    const expected = Buffer.concat([Buffer.alloc(512), second, first.subarray(4096)]);
    expect(md5(await disk.read(offset - 512, mib + 512))).toBe(md5(expected));
  });
  await machine.call('volume-clone', { volume: 'disk', snapshot: 'before', name: 'clone' });
  const clone = await machine.call('volume-export', { volume: 'clone' });
  expect(md5(await withNbd(clone.uri, (disk) => disk.read(offset, mib)))).toBe(md5(first));
});

describe("the operator's commands", () => {
  const json = async (words: string) =>
    JSON.parse(await cloud.pileus([...words.split(' '), '--json']));
  const [container, object] = ['shared', { Bucket: 'shared', Key: 'a' }];
  const denied = { $metadata: { httpStatusCode: 403 } };

  test('an object that shrinks takes less space, which only the operator sees', async () => {
    const [logs, Body] = [{ Bucket: 'logs', Key: 'day/1' }, Buffer.alloc(3 * mib, 'a line\n')];
    await s3.createBucket({ Bucket: logs.Bucket });
    expect((await s3.putObject({ ...logs, Body })).ETag).toBe(`"${md5(Body)}"`);
    expect(md5(await readObject(s3, logs))).toBe(md5(Body));
    const range = await readObject(s3, { ...logs, Range: `bytes=${mib - 8}-${mib + 7}` });
    expect(range).toEqual(Body.subarray(mib - 8, mib + 8));
    expect(await cloud.pileus(['bucket', 'show', 'logs'])).toMatch(
      /^size +3 MiB\ncompression +saves [23]\S* MiB of 3 MiB$/m,
    );
    expect(await cloud.pileus(['bucket', 'du', 'logs'])).toMatch(
      /saved by compression\nday\/ +3 MiB .* [23]\S* MiB$/m,
    );
  });

  test('two commands give a user a key for one bucket with a quota', async () => {
    await cloud.pileus(['bucket', 'create', container, '--quota', '1MiB']);
    const user = await json(`user create ann --bucket ${container}`);
    const ann = amazonS3(cloud.info.endpoints.s3, user.s3);
    await ann.putObject({ ...object, Body: 'hello' });
    const tooLarge = ann.putObject({ ...object, Body: bytesOf(mib) });
    await expect(tooLarge).rejects.toMatchObject({ name: 'QuotaExceeded' });
    await expect(ann.createBucket({ Bucket: 'around-the-quota' })).rejects.toMatchObject(denied);
    await expect(ann.createBucket({ Bucket: container })).rejects.toMatchObject({
      name: 'BucketAlreadyOwnedByYou',
    });
    expect((await ann.listBuckets()).Buckets).toMatchObject([{ Name: container }]);
    expect(await cloud.pileus(['user', 'list'])).toMatch(/^ann +admin:iam \(bucket shared\)/m);
    await expect(ann.listObjectsV2({ Bucket: 'photos' })).rejects.toMatchObject(denied);
    const list = await cloud.pileus(['bucket', 'list', '--prefix', container]);
    expect(list).toMatch(/^name +project +objects .*\nshared +admin +1 +5 B +1 MiB +private /);

    const access = (words = '') => cloud.pileus(`bucket access ${words}`.trim().split(' '));
    expect(await access(container)).toMatch(/^IAM user ann +can +list, read, write, delete /m);
    expect(await access(`${container} --as ann --action s3:PutBucketPolicy`)).toMatch(
      /^decision +refused\n.*\ncaller +.*user ann/,
    );
    const refused = await ann.getBucketAcl({ Bucket: container }).catch((error) => error);
    const reason = () => access(`--request ${refused.$metadata.requestId}`);
    expect(await until(reason)).toMatch(/^action +s3:GetBucketAcl$/m);

    await machine.call('user-disable', { name: 'ann' });
    await expect(ann.headObject(object)).rejects.toMatchObject(denied);
    await machine.call('user-enable', { name: 'ann' });
    const key = await machine.call('user-key-create', { name: 'ann', keyName: 'second' });
    expect(key).toMatchObject({ name: 'second', project: 'admin', expires_at: null });
    const second = amazonS3(cloud.info.endpoints.s3, key);
    await second.headObject(object);
    await machine.call('user-key-delete', { name: 'ann', key: key.access_key });
    await expect(second.headObject(object)).rejects.toMatchObject(denied);
    await machine.call('bucket-revoke', { container, user: 'ann' });
    await expect(ann.listObjectsV2({ Bucket: container })).rejects.toMatchObject(denied);
    await expect(ann.deleteObject(object)).rejects.toMatchObject(denied);
    await expect(ann.headObject(object)).rejects.toMatchObject(denied);
    await machine.call('user-delete', { name: 'ann' });
    await expect(machine.call('user-delete', { name: 'admin' })).rejects.toThrow(
      withCode('own-administrator'),
    );
  });

  test('public off closes what a policy or an ACL has opened, and on opens only reading', async () => {
    const url = `${cloud.info.endpoints.s3}/${container}`;
    const anonymous = async () => [
      (await fetch(`${url}/a`, { method: 'HEAD' })).status,
      (await fetch(url, { method: 'HEAD' })).status,
      (await fetch(`${url}/b`, { method: 'PUT', body: 'x' })).status,
    ];
    const Statement = {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:*',
      Resource: 'arn:aws:s3:::shared/*',
    };
    await s3.putBucketPolicy({ Bucket: container, Policy: JSON.stringify({ Statement }) });
    await s3.putBucketAcl({ Bucket: container, ACL: 'public-read-write' });
    expect((await machine.call('bucket-show', { container })).public).toBe('custom');
    for (const [access, statuses] of [
      ['off', [403, 403, 403]],
      ['read', [200, 403, 403]],
      ['list', [200, 200, 403]],
    ] as const) {
      expect((await machine.call('bucket-public', { container, access })).public).toBe(access);
      expect(await anonymous()).toEqual(statuses);
    }
    expect(await json(`bucket end-links ${container}`)).toEqual({
      name: container,
      public: 'list',
    });
    const closed = await cloud.pileus(['bucket', 'public', container, 'off', '--keep-links']);
    expect(closed).toMatch(/Version 2 is refused.*Existing links keep working/s);
    await cloud.pileus(['bucket', 'allow-v2-links', container]);
    expect((await machine.call('bucket-show', { container })).refuses_v2_links).toBe(false);
  });

  test("a project's quota applies to its buckets, and its change is audited", async () => {
    const request = {
      name: 'carol',
      project: 'team',
      password: 'a passphrase',
      role: 'member',
      s3: true,
    };
    const { s3: key = cloud.info.s3 } = await machine.call('user-create', request);
    await machine.call('bucket-create', { container: 'of-team', project: 'team' });
    const { quotas } = await json('quota set team --object-bytes 1MiB --volume-bytes 5GiB');
    expect(quotas['volume.gigabytes']).toEqual({ used: 0, limit: 5 });
    const large = { Bucket: 'of-team', Key: 'a', Body: bytesOf(mib + 1) };
    const put = amazonS3(cloud.info.endpoints.s3, key).putObject(large);
    await expect(put).rejects.toMatchObject({ name: 'QuotaExceeded' });
    const [record] = await until(
      () => machine.call('audit-list', { project: 'team', action: 'cli:quota-set' }),
      (records) => records.length > 0,
    );
    expect(record?.details).toEqual({ 'object.bytes': String(mib), 'volume.gigabytes': '5' });
  });

  test('rate limits are set, shown, enforced and removed', async () => {
    const user = { name: 'dora', project: 'paced', password: 'a passphrase', role: 'member' };
    const { s3: key = cloud.info.s3 } = await machine.call('user-create', { ...user, s3: true });
    await machine.call('bucket-create', { container: 'paced', project: 'paced' });
    await json('quota set paced --requests 500 --bandwidth 1MiB/s');
    const { rates } = await json('quota set paced --bucket paced --bandwidth 1KiB');
    expect(rates).toEqual({
      requests_per_second: 500,
      bytes_per_second: mib,
      buckets: [{ name: 'paced', requests_per_second: null, bytes_per_second: 1024 }],
    });
    const shown = await cloud.pileus(['quota', 'show', 'paced']);
    expect(shown).toMatch(/object\.bytes_per_second of bucket paced +- +1(\.0)? KiB/);
    const set = (bucket: string, limits: Record<string, number | null>) =>
      machine.call('quota-set', { name: 'paced', bucket, limits });
    await expect(set('paced', { 'object.bytes': 1 })).rejects.toThrow(
      withCode('bad-arguments', 'only rate limits'),
    );
    await expect(set('paced', { 'object.bytes_per_second': 0 })).rejects.toThrow(
      withCode('bad-arguments', 'at least 1'),
    );
    await expect(set('of-team', { 'object.bytes_per_second': 1 })).rejects.toThrow(
      withCode('container-missing'),
    );
    // This upload spends the limit of a minute, and waits until the limit is removed.
    const s3 = amazonS3(cloud.info.endpoints.s3, key);
    const large = { Bucket: 'paced', Key: 'a', Body: bytesOf(60_000) };
    const putting = s3.putObject(large);
    const status = async () => (await fetch(`${cloud.info.endpoints.s3}/paced/a`)).status;
    await until(status, (one) => one === 503);
    expect((await json('quota set paced --bucket paced --bandwidth none')).rates.buckets).toEqual(
      [],
    );
    await putting;
    await until(status, (one) => one === 403);
  });
});
