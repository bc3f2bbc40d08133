/** Two clouds that are each other's replication target. */
import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { afterAll, assert, beforeAll, expect, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import { until } from '#common/testing/until';
import { redKey, type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';
import { writeForeignReplica } from './foreign-replica.ts';
import type { ForeignStore, ForeignStores } from './foreign-stores.ts';
import { replicaHeader } from './incoming-replica.ts';
import { replicaCopies } from './replica-copies.ts';
import { enabledRules } from './selection.ts';

const clouds: S3TestServer[] = [];
const cutBuckets = new Set<string>();
const [east, west] = [0, 1];
const ask = (cloud: number, method: string, path: string, more: Partial<Call> = {}) =>
  send(clouds[cloud] as S3TestServer, { method, path, ...more });

beforeAll(async () => {
  for (const cloud of [east, west]) {
    const find: ForeignStores['find'] = async (_account, { bucket }) =>
      async function store({ method, path, headers = {}, body = '', stream }) {
        // A status that fails the one version, without pausing the destination.
        if (cutBuckets.has(bucket)) return { status: 500, headers: {}, body: Buffer.alloc(0) };
        return ask(1 - cloud, method, path, {
          headers,
          body: stream ? await buffer(stream) : body,
        });
      };
    clouds.push(await startS3TestServer({ foreignStores: { find }, random: seededRandom(cloud) }));
  }
});
afterAll(() => Promise.all(clouds.map((cloud) => cloud.close())));

async function createInBoth(bucket: string): Promise<void> {
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  for (const cloud of [east, west]) {
    await ask(cloud, 'PUT', `/${bucket}`);
    await ask(cloud, 'PUT', `/${bucket}?versioning`, { body });
  }
}

async function configure(
  cloud: number,
  bucket: string,
  options: Record<string, string> = {},
): Promise<void> {
  const { status = 'Enabled', markers = 'Enabled', prefix = '', to = bucket } = options;
  // Times have milliseconds, and a version of the same one counts for both configurations.
  const pass = (from = Date.now()) => until(Date.now, (now) => now > from + 1);
  await pass();
  const body = `<ReplicationConfiguration><Role>r</Role><Rule><Priority>1</Priority>
    <Status>${status}</Status><Filter><Prefix>${prefix}</Prefix></Filter>
    <DeleteMarkerReplication><Status>${markers}</Status></DeleteMarkerReplication>
    <Destination><Bucket>arn:aws:s3:far::${to}</Bucket></Destination></Rule></ReplicationConfiguration>`;
  expect((await ask(cloud, 'PUT', `/${bucket}?replication`, { body })).status).toBe(200);
  await pass();
}

const listed = async (cloud: number, bucket: string, field = 'VersionId') =>
  texts(await ask(cloud, 'GET', `/${bucket}?versions`), field);
const statusOf = async (cloud: number, path: string) =>
  (await ask(cloud, 'HEAD', path)).headers['x-amz-replication-status'];

test('two-way replication ends with the same versions, in the same order', async () => {
  await createInBoth('shared');
  for (const cloud of [east, west]) await configure(cloud, 'shared');
  cutBuckets.add('shared');
  await ask(west, 'PUT', '/shared/k', { body: 'west' });
  const [upload] = texts(await ask(east, 'POST', '/shared/k?uploads'), 'UploadId');
  const part = await ask(east, 'PUT', `/shared/k?uploadId=${upload}&partNumber=1`, {
    body: 'east',
  });
  await ask(east, 'POST', `/shared/k?uploadId=${upload}`, {
    body: `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part></CompleteMultipartUpload>`,
  });
  await ask(east, 'DELETE', '/shared/k');
  const all = [...(await listed(east, 'shared')), ...(await listed(west, 'shared'))];
  cutBuckets.delete('shared');
  for (const cloud of [east, west]) {
    await until(async () => expect(await listed(cloud, 'shared')).toEqual(all));
    expect((await ask(cloud, 'GET', '/shared/k')).status).toBe(404);
  }
  expect((await ask(west, 'GET', `/shared/k?versionId=${all[1]}`)).text).toBe('east');
  expect(await statusOf(west, `/shared/k?versionId=${all[1]}`)).toBe('REPLICA');
  expect(await statusOf(east, `/shared/k?versionId=${all[2]}`)).toBe('REPLICA');
});

test('an ETag that only looks like an MD5 sum does not keep a version from being replicated', async () => {
  await createInBoth('imported');
  await configure(east, 'imported', { prefix: 'not-in-the-background/' });
  const put = await ask(east, 'PUT', '/imported/k', { body: 'content' });
  const { objects: service } = clouds[east] as S3TestServer;
  const container = await service.containers.resolve('imported', undefined);
  const ref = { container, name: 'k', versionId: String(put.headers['x-amz-version-id']) };
  const stored = await service.objects.get(ref, ref);
  const info = { ...stored.info, etag: 'ab'.repeat(16) };
  const objects = {
    ...service,
    objects: { ...service.objects, get: async () => ({ ...stored, info }) },
  };
  const sums: (string | undefined)[] = [];
  const store: ForeignStore = async ({ method, path, headers = {}, stream }) => {
    sums.push(headers['content-md5']);
    return ask(west, method, path, { headers, body: stream ? await buffer(stream) : '' });
  };
  const [rule] = enabledRules(container);
  assert(rule !== undefined);
  const { signal } = new AbortController();
  await writeForeignReplica(
    {
      objects,
      clock: systemClock,
      foreignStores: { find: async () => store },
    },
    { ref, rule, info, signal, order: ref.versionId, isDeleteMarker: false, replicaId: '' },
  );
  expect((await ask(west, 'GET', '/imported/k')).text).toBe('content');
  expect(sums).toEqual([
    Buffer.from(info.etag, 'hex').toString('base64'),
    hash('md5', 'content', 'base64'),
  ]);
});

test('a repeated replica adds nothing, and never replaces other content', async () => {
  await createInBoth('repeated');
  const body = Buffer.alloc(100_000, 1);
  const id = (await ask(east, 'PUT', '/repeated/k', { body })).headers['x-amz-version-id'];
  const put = async (content: Buffer | string, source = String(id)) =>
    (await ask(west, 'PUT', '/repeated/k', { body: content, headers: { [replicaHeader]: source } }))
      .status;
  expect([await put(body), await put(body), await put('other')]).toEqual([200, 200, 409]);
  expect(await listed(west, 'repeated')).toEqual([id]);
  expect((await ask(west, 'GET', '/repeated/k')).body.equals(body)).toBe(true);
  const inTheFuture = '0'.repeat(32);
  expect(await put('later', inTheFuture)).toBe(200);
  expect(await listed(west, 'repeated')).not.toContain(inTheFuture);
  expect(await statusOf(west, '/repeated/k')).toBe('REPLICA');
});

test('a writer without s3:ReplicateObject cannot keep a version from being replicated', async () => {
  await createInBoth('guarded');
  const statement = {
    Effect: 'Allow',
    Principal: { AWS: 'arn:aws:iam::red:root' },
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::guarded/*',
  };
  await ask(west, 'PUT', '/guarded?policy', { body: JSON.stringify({ Statement: [statement] }) });
  const put = () =>
    ask(west, 'PUT', '/guarded/k', { key: redKey, headers: { [replicaHeader]: 'f'.repeat(32) } });
  expect((await put()).headers['x-amz-version-id']).toMatch(/^(?!f{32})[0-9a-f]{32}$/);
  await configure(west, 'guarded');
  expect((await put()).text).toContain('s3:ReplicateObject');
});

test.each([
  ['markers-off', [{ markers: 'Disabled' }]],
  ['other-filter', [{ prefix: 'x/' }]],
  ['disabled', [{ status: 'Disabled' }, {}]],
])('an edited rule keeps its backlog, and takes nothing else: %s', async (bucket, edits) => {
  await createInBoth(bucket);
  await ask(east, 'PUT', `/${bucket}/before`);
  await configure(east, bucket);
  cutBuckets.add(bucket);
  for (const key of ['gone', 'kept']) await ask(east, 'PUT', `/${bucket}/${key}`);
  const [, , kept] = await listed(east, bucket);
  const status = () => statusOf(east, `/${bucket}/kept?versionId=${kept}`);
  await ask(east, 'DELETE', `/${bucket}/gone`);
  await configure(east, bucket, edits[0]);
  await ask(east, 'DELETE', `/${bucket}/kept`);
  expect(await status()).toBe('PENDING');
  if (edits[1]) await configure(east, bucket, edits[1]);
  cutBuckets.delete(bucket);
  await until(status, (now) => now === 'COMPLETED');
  await until(async () =>
    expect(await listed(west, bucket, 'Key')).toEqual(['gone', 'gone', 'kept']),
  );
});

test('the backlog of a removed destination is FAILED, and is not sent later', async () => {
  await createInBoth('moved');
  await configure(east, 'moved');
  await ask(east, 'PUT', '/moved/sent');
  await until(async () => expect(await statusOf(east, '/moved/sent')).toBe('COMPLETED'));
  cutBuckets.add('moved');
  await ask(east, 'PUT', '/moved/left');
  await configure(east, 'moved', { to: 'elsewhere' });
  const statuses = () => Promise.all(['sent', 'left'].map((k) => statusOf(east, `/moved/${k}`)));
  expect(await statuses()).toEqual(['COMPLETED', 'FAILED']);
  await ask(east, 'DELETE', '/moved?replication');
  expect(await statuses()).toEqual(['COMPLETED', 'FAILED']);
  await configure(east, 'moved');
  expect(await statuses()).toEqual(['COMPLETED', 'FAILED']);
});

test('a replica at the target is a copy for the repair of its version', async () => {
  await createInBoth('repair');
  await configure(east, 'repair');
  await ask(east, 'PUT', '/repair/k', { body: 'a <Code>body</Code>' });
  await until(async () => (await statusOf(east, '/repair/k')) === 'COMPLETED');
  const { objects } = clouds[east] ?? assert.fail();
  const container = await objects.containers.resolve('repair', '');
  const { info } = await objects.objects.get({ container, name: 'k' });
  const find =
    async (): Promise<ForeignStore> =>
    ({ method, path, headers = {} }) =>
      ask(west, method, path, { headers });
  const source = replicaCopies({ objects, clock: systemClock, foreignStores: { find } });
  const [place = assert.fail()] = await source(container, info);
  const [copy = assert.fail()] = await Array.fromAsync(place.copies());
  expect([place.name, String(await buffer(copy.read(2, 17)))]).toEqual([
    'bucket repair of replication target far',
    '<Code>body</Code>',
  ]);
  await ask(west, 'DELETE', `/repair/k?versionId=${info.versionId}`);
  expect(await Array.fromAsync(place.copies())).toEqual([]);
});
