// @covers proxy
/** S3 and Swift read and copy the same content behind a symlink or a manifest. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { policyOf } from './s3/testing/iam-client.ts';
import { type S3TestServer, startS3TestServer } from './s3/testing/s3-test-server.ts';

let world: S3TestServer;
const callAt =
  (base: () => string) =>
  async (line: string, headers: object = {}, body?: string) => {
    const [method = '', path] = line.split(' ');
    const all = { 'x-auth-token': 'token-blue', ...headers };
    const answer = await fetch(`${base()}${path}`, { method, headers: all, ...(body && { body }) });
    return { status: answer.status, headers: answer.headers, text: await answer.text() };
  };
const s3 = callAt(() => world.endpoint);
const swift = callAt(() => `${world.swift}/AUTH_blue`);
const link = (name: string, target: string, more = {}) =>
  swift(`PUT /files/${name}`, { 'x-symlink-target': target, ...more });
const red = { 'x-auth-token': 'token-red' };

beforeAll(async () => {
  world = await startS3TestServer();
  for (const bucket of ['files', 'parts', 'copies']) await s3(`PUT /${bucket}`);
  await swift('POST /files', { 'x-versions-enabled': 'true' });
  const described = { 'content-type': 'text/x-kept', 'x-amz-tagging': 'of=target' };
  const { headers } = await s3('PUT /parts/whole', described, 'content');
  await s3('PUT /parts/piece/1', {}, 'con');
  await s3('PUT /parts/piece/2', {}, 'tent');
  const manifest = JSON.stringify([1, 2].map((at) => ({ path: `parts/piece/${at}` })));
  await swift('PUT /files/static?multipart-manifest=put', {}, manifest);
  await swift('PUT /files/dynamic', { 'x-object-manifest': 'parts/piece/' });
  await link('link', 'parts/whole');
  await link('pinned', 'parts/whole', { 'x-symlink-target-etag': headers.get('etag') });
  for (const name of ['link', 'static', 'dynamic']) await link(`to-${name}`, `files/${name}`);
  await link('dangling', 'parts/absent');
  await link('lost', 'absent/absent');
  await link('nested', 'files/to-link');
  const Resource = 'arn:aws:s3:::files/*';
  const reading = { Effect: 'Allow', Principal: { AWS: 'red' }, Action: 's3:GetObject', Resource };
  await s3('PUT /files?policy', {}, policyOf(reading));
  await s3('PUT /theirs', red);
});
afterAll(() => world.close());

const links = ['link', 'pinned', 'to-link', 'to-dynamic'];

test.each([...links, 'to-static', 'static', 'dynamic'])(
  '%s is read and copied whole',
  async (name) => {
    const source = { 'x-amz-copy-source': `/files/${name}` };
    await s3(`PUT /copies/s3-${name}`, source);
    await swift(`PUT /copies/swift-${name}`, { 'x-copy-from': `/files/${name}` });
    const key = `/copies/part-${name}`;
    const id = /<UploadId>(.*?)</.exec((await s3(`POST ${key}?uploads`)).text)?.[1];
    const part = await s3(`PUT ${key}?uploadId=${id}&partNumber=1`, source);
    const parts = `<Part><PartNumber>1</PartNumber>${/<ETag>.*<\/ETag>/.exec(part.text)}</Part>`;
    await s3(
      `POST ${key}?uploadId=${id}`,
      {},
      `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`,
    );
    for (const path of [`/files/${name}`, `/copies/s3-${name}`, `/copies/swift-${name}`, key])
      for (const api of [s3, swift]) {
        expect((await api(`GET ${path}`)).text, path).toBe('content');
        expect((await api(`HEAD ${path}`)).headers.get('content-length'), path).toBe('7');
      }
  },
);

test("a symlink shows its own version and tags, and its target's description", async () => {
  const { headers } = await s3('GET /files/link');
  const own = (await swift('GET /files/link?symlink=get')).headers.get('x-object-version-id');
  const names = ['content-type', 'x-amz-version-id', 'x-amz-tagging-count'];
  expect(names.map((name) => headers.get(name))).toEqual(['text/x-kept', own, null]);
});

test.each([
  ['dangling', 404],
  ['lost', 404],
  ['nested', 409],
])('a %s symlink is neither read nor copied', async (name, status) => {
  const copy = await s3('PUT /copies/none', { 'x-amz-copy-source': `/files/${name}` });
  const read = await s3(`GET /files/${name}`);
  expect([read.status, copy.status, (await swift(`GET /files/${name}`)).status]).toEqual(
    Array(3).fill(status),
  );
  expect(read.text).not.toMatch(/NoSuchBucket|absent/);
});

test.each([...links, 'dangling', 'lost'])(
  '%s gives nothing of a target that is closed',
  async (name) => {
    const copy = await s3('PUT /theirs/copy', { ...red, 'x-amz-copy-source': `/files/${name}` });
    const reads = [await s3(`GET /files/${name}`, red), await s3(`HEAD /files/${name}`, red)];
    expect([copy, ...reads].map(({ status }) => status)).toEqual([403, 403, 403]);
  },
);

test.each([1, 3])('both APIs follow at most %i symlinks, if so set', async (symlinkHopsMax) => {
  const other = await startS3TestServer({ swift: { symlinkHopsMax } });
  onTestFinished(() => other.close());
  const [s3, swift] = [callAt(() => other.endpoint), callAt(() => `${other.swift}/AUTH_blue`)];
  await s3('PUT /chain');
  await s3('PUT /chain/0', {}, 'content');
  for (let hops = 1; hops <= symlinkHopsMax + 1; hops++) {
    await swift(`PUT /chain/${hops}`, { 'x-symlink-target': `chain/${hops - 1}` });
    for (const api of [s3, swift])
      expect((await api(`GET /chain/${hops}`)).status).toBe(hops > symlinkHopsMax ? 409 : 200);
  }
});

test('no other code of the APIs opens or resolves an object', () => {
  const using = (pattern: RegExp) =>
    globSync('**/*.ts', { cwd: import.meta.dirname })
      .filter((path) => !/\.test\.ts$|(testing|bench)\//.test(path))
      .filter((path) => pattern.test(readFileSync(join(import.meta.dirname, path), 'utf8')))
      .sort();
  const resolving = ['s3/dispatch/find-object.ts', 'swift/dispatch/find-object.ts'];
  // These send, copy or delete a manifest or a symlink as such.
  const others = [
    's3/replication/foreign-replica.ts',
    's3/replication/replica-copies.ts',
    's3/tasks/delete-item.ts',
    's3/tasks/write-copy.ts',
    'swift/containers/sync-sender.ts',
    'swift/objects/delete-large.ts',
  ];
  expect(using(/\bobjects\.get\(/)).toEqual([...resolving, ...others].sort());
  expect(using(/\bresolveContent\(/)).toEqual([...resolving, 's3/tasks/write-copy.ts'].sort());
  expect(using(/\b(followLinks|assemble)\b[^;]*from '#objects/)).toEqual([]);
});
