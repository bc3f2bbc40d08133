/** Every way to delete an object works, and frees its blobs, while all devices are full. */

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { createMemoryDevice } from '#storage-node';
import { type S3TestServer, startS3TestServer } from './testing/s3-test-server.ts';
import { send, texts } from './testing/signed-client.ts';

const devices = [0, 1, 2].map(() => createMemoryDevice());
const large = 'x'.repeat(70_000);
let world: S3TestServer;

beforeAll(async () => {
  const store = createCluster({
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    ring: fixedPlacement([0, 1, 2]),
    salt: Buffer.alloc(16),
    coordinator: 1,
    devices: new Map(devices.entries()),
    settings: defaultsOf(clusterSettings),
  });
  world = await startS3TestServer({
    store,
    s3: { lifecycleDayS: 1, lifecycleRestS: 1 },
    proxy: { blobDeleteDelayMs: 0 },
  });
});
afterAll(() => world.close());
beforeEach(() => {
  for (const device of devices) device.setState('ok');
});

async function s3(method: string, path: string, body = '', more = {}) {
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64'), ...more };
  const answer = await send(world, { method, path, body, headers });
  expect(answer.status, `${method} ${path}: ${answer.text}`).toBeLessThan(300);
  return answer;
}

async function swift(method: string, path: string, headers = {}, body?: string) {
  const answer = await fetch(`${world.swift}/AUTH_blue${path}`, {
    method,
    body: body ?? null,
    headers: { 'x-auth-token': 'token-blue', ...headers },
  });
  const text = await answer.text();
  expect(answer.status, `${method} ${path}: ${text}`).toBeLessThan(300);
  return { text, headers: answer.headers };
}

const setVersioning = (bucket: string, status: string) =>
  s3(
    'PUT',
    `${bucket}?versioning`,
    `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
  );
const versionIds = async (bucket: string) =>
  texts(await s3('GET', `${bucket}?versions`), 'VersionId');
const blobCount = async () => (await devices[0]?.listBlobs({ limit: 1_000 }))?.length ?? -1;

async function fill(bucket: string) {
  for (const device of devices) device.setState('full');
  expect((await send(world, { method: 'PUT', path: `${bucket}/more`, body: large })).status).toBe(
    507,
  );
}

test.each(['Enabled', 'Suspended'])(
  'a bucket is emptied and deleted, with versioning %s',
  async (status) => {
    const bucket = `/versioning-${status.toLowerCase()}`;
    const before = await blobCount();
    await s3('PUT', bucket);
    await s3('PUT', `${bucket}/a`, large);
    await setVersioning(bucket, 'Enabled');
    for (const key of ['a', 'b', 'b', 'c']) await s3('PUT', `${bucket}/${key}`, large);
    await setVersioning(bucket, status);
    await fill(bucket);
    await s3('DELETE', `${bucket}/a`);
    await swift('DELETE', `${bucket}/b`);
    for (const key of ['a', 'b', 'c'])
      for (const id of texts(await s3('GET', `${bucket}?versions&prefix=${key}`), 'VersionId'))
        await s3('DELETE', `${bucket}/${key}?versionId=${id}`);
    expect(await versionIds(bucket)).toEqual([]);
    await s3('DELETE', bucket);
    await until(async () => expect(await blobCount()).toBe(before));
  },
);

test('a legal hold is lifted from a noncurrent version, which is then deleted', async () => {
  await s3('PUT', '/held', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await s3('PUT', '/held/k', 'old', { 'x-amz-object-lock-legal-hold': 'ON' });
  await s3('PUT', '/held/k', 'new');
  const [kept, id] = await versionIds('/held');
  await fill('/held');
  await s3(
    'PUT',
    `/held/k?legal-hold&versionId=${id}`,
    '<LegalHold><Status>OFF</Status></LegalHold>',
  );
  await s3('DELETE', `/held/k?versionId=${id}`);
  expect(await versionIds('/held')).toEqual([kept]);
});

test('a lifecycle rule is set, and empties a versioned bucket', async () => {
  await s3('PUT', '/ruled');
  await setVersioning('/ruled', 'Enabled');
  await s3('PUT', '/ruled/k', 'text');
  await fill('/ruled');
  const actions =
    '<Expiration><Days>1</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>';
  const rule = `<Rule><ID>r</ID><Status>Enabled</Status><Filter/>${actions}</Rule>`;
  await s3('PUT', '/ruled?lifecycle', `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`);
  await until(async () => expect(await versionIds('/ruled')).toEqual([]));
});

test('X-Delete-After can be set', async () => {
  await swift('PUT', '/timed');
  await swift('PUT', '/timed/k', {}, 'text');
  await fill('/timed');
  await swift('POST', '/timed/k', { 'x-delete-after': '60', 'x-object-meta-why': 'y'.repeat(200) });
  expect((await swift('HEAD', '/timed/k')).headers.get('x-delete-at')).toMatch(/^\d+$/);
});

test('X-Versions-Location restores each earlier version, and frees the deleted one', async () => {
  const before = await blobCount();
  await swift('PUT', '/stack-old');
  await swift('PUT', '/stack', { 'x-versions-location': 'stack-old' });
  for (const text of ['1', `2${large}`, `3${large}`])
    await swift('PUT', '/stack/k', { 'x-object-meta-n': text.slice(0, 1) }, text);
  await until(async () => expect(await blobCount()).toBe(before + 2));
  await fill('/stack');
  await swift('DELETE', '/stack/k');
  await until(async () => expect(await blobCount()).toBe(before + 1));
  const second = await swift('GET', '/stack/k');
  expect([second.text, second.headers.get('x-object-meta-n')]).toEqual([`2${large}`, '2']);
  await swift('DELETE', '/stack/k');
  expect((await swift('GET', '/stack/k')).text).toBe('1');
  await swift('DELETE', '/stack/k');
  await until(async () => expect(await blobCount()).toBe(before));
});

test('X-History-Location archives deleted objects, and the archive can be deleted', async () => {
  const before = await blobCount();
  await swift('PUT', '/history-old');
  await swift('PUT', '/history', { 'x-history-location': 'history-old' });
  await swift('PUT', '/history/k', {}, large);
  await fill('/history');
  await swift('DELETE', '/history/k');
  const [kept, marker] = (await swift('GET', '/history-old')).text.trim().split('\n');
  expect((await swift('GET', `/history-old/${kept}`)).text).toBe(large);
  expect((await swift('HEAD', `/history-old/${marker}`)).headers.get('content-type')).toContain(
    'deleted',
  );
  await swift('DELETE', `/history-old/${kept}`);
  await until(async () => expect(await blobCount()).toBe(before));
});

test.each(['Suspended', 'Enabled', undefined])(
  'an object whose blob took the last free space is stored, with versioning %s',
  async (status) => {
    const bucket = `/last-${status}`.toLowerCase();
    await s3('PUT', bucket);
    if (status !== undefined) await setVersioning(bucket, status);
    await s3('PUT', `${bucket}/k`, 'small');
    for (const device of devices) {
      const putBlob = device.putBlob.bind(device);
      vi.spyOn(device, 'putBlob').mockImplementationOnce((...values) =>
        putBlob(...values).then(() => device.setState('full')),
      );
    }
    await s3('PUT', `${bucket}/k`, large);
    expect((await s3('GET', `${bucket}/k`)).text).toBe(large);
  },
);

test('a refused object leaves no copy on the one device that had space', async () => {
  await s3('PUT', '/refused');
  const written = devices.map((device) => vi.spyOn(device, 'putBlob').mockClear())[0];
  for (const device of devices.slice(1)) device.setState('full');
  expect((await send(world, { method: 'PUT', path: '/refused/k', body: large })).code).toBe(
    'XMinioStorageFull',
  );
  const [key] = written?.mock.calls[0] ?? [];
  await written?.mock.results[0]?.value;
  expect(key).toBeDefined();
  await until(async () => key && (await devices[0]?.statBlob(key)) === undefined);
});
