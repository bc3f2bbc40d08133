/** No sequence of S3 and Swift requests by an administrator changes a locked version. */
// @slow

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import {
  blueKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../testing/s3-test-server.ts';
import { send, texts } from '../testing/signed-client.ts';

type Headers = Readonly<Record<string, string>>;

interface Version {
  readonly bucket: string;
  readonly key: string;
  readonly id: string;
}

let world: S3TestServer;
beforeAll(async () => {
  const member = await testAuthenticator.validateToken('token-blue');
  if (member === undefined) throw new Error('the test authenticator does not know blue');
  const identity = { ...member, roles: ['admin', 'member'], reseller: true };
  world = await startS3TestServer({
    proxy: { partBytesMin: 5 },
    authenticator: {
      validateToken: async () => identity,
      s3Secret: async () => ({ secret: blueKey.secret, identity }),
    },
  });
});
afterAll(() => world.close());

function s3(method: string, path: string, headers: Headers = {}, body = '') {
  const md5 = body === '' ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') };
  return send(world, { method, path, headers: { ...headers, ...md5 }, body });
}

async function swift(method: string, path: string, headers: Headers = {}, body?: string) {
  const answer = await fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    redirect: 'manual',
    headers: { 'x-auth-token': 'token', ...headers },
    ...(body === undefined ? {} : { body }),
  });
  return { status: answer.status, headers: answer.headers, text: await answer.text() };
}

const startMs = Math.ceil(Date.now() / 1000) * 1000;
const inDays = (days: number) => new Date(startMs + days * 86_400_000).toISOString();
const retention = (mode: string, days: number) =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${inDays(days)}</RetainUntilDate></Retention>`;
const versioning = (status: string) =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const lockConfiguration = (rule = '') =>
  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
const oneDay =
  '<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>';
const bypass = { 'x-amz-bypass-governance-retention': 'true' };

/** One version of each form, under compliance retention, and one under a legal hold. */
async function createLockedVersions(bucket: string): Promise<Version[]> {
  const at = (key: string) => `/${bucket}/${key}`;
  await s3('PUT', `/${bucket}`);
  await s3('PUT', at('null'), {}, 'from before versioning');
  await s3('PUT', `/${bucket}?versioning`, {}, versioning('Enabled'));
  await s3('PUT', `/${bucket}?object-lock`, {}, lockConfiguration());
  await s3('PUT', at('held'), { 'x-amz-object-lock-legal-hold': 'ON' }, 'under a legal hold');
  await s3('PUT', `${at('null')}?retention`, {}, retention('COMPLIANCE', 1));
  await s3('PUT', `/${bucket}?object-lock`, {}, lockConfiguration(oneDay));
  await s3('PUT', at('twice'), { 'x-amz-meta-color': 'red' }, 'noncurrent');
  await s3('PUT', at('twice'), { 'x-amz-server-side-encryption': 'AES256' }, 'encrypted');
  await swift('PUT', at('blob'), { 'x-object-meta-color': 'blue' }, 'b'.repeat(70_000));
  // A lock protects a link and not its target, so no request is aimed at that.
  await swift('PUT', '/targets');
  await swift('PUT', `/targets/${bucket}`, {}, 'target');
  await swift('PUT', at('link'), { 'x-symlink-target': `targets/${bucket}` }, '');
  const [uploadId] = texts(await s3('POST', `${at('parts')}?uploads`), 'UploadId');
  const part = await s3('PUT', `${at('parts')}?partNumber=1&uploadId=${uploadId}`, {}, 'one part');
  const parts = `<Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part>`;
  const completion = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
  await s3('POST', `${at('parts')}?uploadId=${uploadId}`, {}, completion);
  const listing = await s3('GET', `/${bucket}?versions`);
  const ids = texts(listing, 'VersionId');
  return texts(listing, 'Key').map((key, index) => ({ bucket, key, id: ids[index] ?? '' }));
}

/** All that a reader of either API sees of a version, except its tags and ACL. */
async function observe({ bucket, key, id }: Version) {
  const [viaS3, viaSwift, listing] = await Promise.all([
    s3('GET', `/${bucket}/${key}?versionId=${id}`),
    swift('GET', `/${bucket}/${key}?symlink=get&version-id=${id}`),
    s3('GET', `/${bucket}?versions&prefix=${key}`),
  ]);
  const shown = /^(etag|last-modified|content-|x-amz-(meta|object-lock-(mode|retain)))/;
  return {
    statuses: [viaS3.status, viaSwift.status],
    bodies: [viaS3.text, viaSwift.text],
    headers: Object.entries(viaS3.headers).filter(([name]) => shown.test(name)),
    target: viaSwift.headers.get('x-symlink-target'),
    isListed: texts(listing, 'VersionId').includes(id),
  };
}

type Request = () => Promise<{ readonly status: number }>;

function requestsAt({ bucket, key, id }: Version, random: Random): Request[] {
  const oneOf = <T>(...choices: [T, ...T[]]): T =>
    choices[random.below(choices.length)] ?? choices[0];
  const [path, other] = [`/${bucket}/${key}`, `${bucket}/other`];
  const chosen = oneOf('', `&versionId=${id}`);
  const swiftHeaders = oneOf<Headers>(
    {},
    { 'x-object-manifest': other },
    { 'x-symlink-target': other },
    { 'x-delete-after': '1' },
    { 'x-object-meta-color': 'green', 'content-type': 'text/html', 'content-encoding': 'gzip' },
    { 'x-timestamp': String(startMs / 1000 + 60) },
  );
  const containerHeaders = oneOf<Headers>(
    { 'x-versions-enabled': 'false' },
    { 'x-remove-versions-enabled': 'x' },
    { 'x-versions-location': 'archive' },
    { 'x-history-location': 'archive' },
    { 'x-container-sysmeta-versioning': '' },
  );
  const weaker = oneOf(retention('COMPLIANCE', 0.5), retention('GOVERNANCE', 9), '<Retention/>');
  const deletion = `<Delete><Object><Key>${key}</Key><VersionId>${id}</VersionId></Object></Delete>`;
  const tags = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
  const replace = { 'x-amz-copy-source': path, 'x-amz-metadata-directive': 'REPLACE' };
  // An administrator may lift a legal hold, and give a retention to a version that has none.
  const ofRetention: Request[] = [
    () => s3('PUT', `${path}?retention${chosen}`, bypass, weaker),
    () =>
      s3('PUT', `${path}?legal-hold${chosen}`, {}, '<LegalHold><Status>OFF</Status></LegalHold>'),
  ];
  return [
    ...(key === 'held' ? [] : ofRetention),
    () => s3('PUT', path, oneOf<Headers>({}, { 'x-pileus-replica-of': id }), 'other bytes'),
    () => s3('PUT', path, replace),
    () => s3('DELETE', path, bypass),
    () => s3('DELETE', `${path}?versionId=${id}`, bypass),
    () => s3('POST', `/${bucket}?delete`, bypass, deletion),
    () => s3('PUT', `${path}?tagging${chosen}`, {}, tags),
    () => s3('PUT', `${path}?acl${chosen}`, { 'x-amz-acl': 'private' }),
    () => s3('PUT', `/${bucket}?versioning`, {}, versioning('Suspended')),
    () => s3('PUT', `/${bucket}?object-lock`, {}, lockConfiguration(oneOf('', oneDay))),
    () => s3('DELETE', `/${bucket}`, { 'x-minio-force-delete': 'true' }),
    () => s3('PUT', `/${other}`, {}, `segment ${random.below(100)}`),
    () => swift('POST', path, swiftHeaders),
    () => swift('POST', `${path}?version-id=${id}`, swiftHeaders),
    () => swift('PUT', path, swiftHeaders, ''),
    () => swift('PUT', `${path}?multipart-manifest=put`, {}, JSON.stringify([{ path: other }])),
    () => swift('COPY', `/${other}`, { ...swiftHeaders, destination: path }),
    () => swift('DELETE', `${path}?multipart-manifest=delete`),
    () => swift('DELETE', `${path}?version-id=${oneOf(id, 'null')}`),
    () => swift('POST', '?bulk-delete', { 'content-type': 'text/plain' }, `${path}\n/${bucket}`),
    () => swift(oneOf('POST', 'PUT'), `/${bucket}`, containerHeaders),
    () => swift('DELETE', oneOf(`/${bucket}`, path)),
    async () => {
      await swift('PUT', `${path}?version-id=${id}`, {}, '');
      return await swift('POST', path, swiftHeaders);
    },
  ];
}

test.for([1, 2, 3])('random requests leave locked versions as they are (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const versions = await createLockedVersions(`locked-${seed}`);
  const expected = await Promise.all(versions.map(observe));
  expect(expected.map(({ statuses }) => statuses)).toEqual(Array(7).fill([200, 200]));
  let accepted = 0;
  for (let step = 0; step < 200; step++) {
    const index = random.below(versions.length);
    const version = versions[index];
    const requests = version === undefined ? [] : requestsAt(version, random);
    const request = requests[random.below(requests.length)];
    if (version === undefined || request === undefined) throw new Error('nothing was chosen');
    const { status } = await request();
    const what = `step ${step} at ${version.key}: ${request}`;
    expect(status < 500 || status === 501, what).toBe(true);
    if (status < 300) accepted += 1;
    expect(await observe(version), what).toEqual(expected[index]);
  }
  expect(accepted).toBeGreaterThan(20);
  expect(await Promise.all(versions.map(observe))).toEqual(expected);
});

test('a Swift large object is not locked, because its segments could still change', async () => {
  await s3('PUT', '/large', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await s3('PUT', '/large/segment', {}, 'bytes');
  const manifests = async () => [
    await swift('PUT', '/large/static?multipart-manifest=put', {}, '[{"path":"large/segment"}]'),
    await swift('PUT', '/large/dynamic', { 'x-object-manifest': 'large/segment' }, ''),
  ];
  expect(await manifests()).toMatchObject([{ status: 201 }, { status: 201 }]);
  for (const key of ['static', 'dynamic']) {
    const refused = await s3('PUT', `/large/${key}?retention`, {}, retention('COMPLIANCE', 1));
    expect(refused.code).toBe('InvalidRequest');
    expect(refused.text).toContain('cannot protect the segments');
  }
  await s3('PUT', '/large?object-lock', {}, lockConfiguration(oneDay));
  const refused = { status: 409, text: expect.stringContaining('cannot protect the segments') };
  expect(await manifests()).toMatchObject([refused, refused]);
});
