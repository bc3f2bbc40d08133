/** Four workers behave like one. 48 concurrent connections reach all of them. */

import { createHash, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import type { TestCloud } from '../support/cloud.ts';
import { Keystone } from '../support/keystone.ts';
import { startStorage } from '../support/light-clouds.ts';
import { type S3Call, S3Client } from '../support/s3-client.ts';

const lanes = 48;
const sizes = [10, 4_096, 65_536, 300_000];
const stored = new Map<string, string>();
let cloud: TestCloud;
let s3: S3Client;

const md5 = (bytes: Buffer) => createHash('md5').update(bytes).digest('hex');
const onAll = <T>(run: (lane: number) => Promise<T>) =>
  Promise.all(Array.from({ length: lanes }, (_, lane) => run(lane)));
const statusOf = async (call: S3Call, client = s3) => (await client.send(call)).status;
const statuses = async (call: S3Call, client = s3) =>
  new Set(await onAll(() => statusOf(call, client)));
const textOf = async (path: string) => (await s3.send({ method: 'GET', path })).body.toString();

async function write(prefix: string): Promise<void> {
  await onAll(async (lane) => {
    const [path, body] = [`/busy/${prefix}-${lane}`, randomBytes(sizes[lane % 4] ?? 0)];
    expect(await statusOf({ method: 'PUT', path, body })).toBe(200);
    stored.set(path, md5(body));
  });
}

async function expectStored(): Promise<void> {
  const paths = [...stored.keys()];
  const found = await Promise.all(paths.map((path) => s3.send({ method: 'GET', path })));
  expect(found.map(({ body }) => md5(body))).toEqual([...stored.values()]);
  const listed = [...(await textOf('/busy?list-type=2')).matchAll(/<Key>(.*?)<\/Key>/g)];
  expect(listed.map(([, key]) => `/busy/${key}`)).toEqual(paths.sort());
}

async function restartWith(workers: number, workerCycleMs = 0): Promise<void> {
  const file = join(cloud.data, 'settings.yaml');
  const settings = parse(fs.readFileSync(file, 'utf8'));
  const proxy = { ...settings.proxy, httpWorkersMin: workerCycleMs > 0 ? 0 : workers - 1 };
  const own = { workers, workerIdleMs: 0, workerCycleMs };
  fs.writeFileSync(file, stringify({ ...settings, cloud: own, proxy }));
  s3.close();
  await cloud.restart();
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
}

async function metric(pattern: RegExp): Promise<number> {
  const token = fs.readFileSync(join(cloud.data, 'secrets', 'metrics-token'), 'utf8').trim();
  const headers = { authorization: `Bearer ${token}` };
  const lines = (await (await fetch(cloud.info.endpoints.metrics, { headers })).text()).split('\n');
  const values = lines.filter((line) => pattern.test(line)).map((line) => line.split(' ').at(-1));
  return values.reduce((sum, value) => sum + Number(value), 0);
}

const workersThatAre = (state: string) => metric(new RegExp(`^pileus_workers{state="${state}"`));

beforeAll(async () => {
  const settings = { cloud: { workers: 1 }, proxy: { shardRequestsPerSecondMax: 2 } };
  cloud = await startStorage('workers', settings);
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  for (const path of ['/busy', '/versions', '/public'])
    expect(await statusOf({ method: 'PUT', path })).toBe(200);
  await write('before');
  await cloud.down();
  await restartWith(4);
});

afterEach(({ task }) => {
  if (task.result?.state !== 'fail') return;
  const lines = fs.readFileSync(join(cloud.data, 'log', 'pileus.log'), 'utf8').split('\n');
  console.log(lines.slice(-40).join('\n'));
});

afterAll(async () => {
  s3?.close();
  await cloud?.remove();
});

test('an existing busy bucket is spread over the workers while it serves', async () => {
  const account = (await cloud.session()).url.split('/').at(-1) ?? '';
  const isSpread = async () => {
    await write('during');
    await expectStored();
    return call(dataFolder(cloud.data), 'container-show', { account, container: 'busy' });
  };
  await until(isSpread, ({ shards, moving }) => shards === 2 && moving === undefined);
  await write('after');
  await expectStored();
});

test('concurrent writes of one key all succeed, and each makes a version', async () => {
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  expect(await statusOf({ method: 'PUT', path: '/versions?versioning', body })).toBe(200);
  for (let round = 0; round < 4; round++)
    for (const path of ['/public/hot', '/versions/hot'])
      expect(await statuses({ method: 'PUT', path, body: 'x' })).toEqual(new Set([200]));
  expect((await textOf('/versions?versions')).match(/<Version>/g)).toHaveLength(4 * lanes);
});

test('If-None-Match has one winner', async () => {
  const call = {
    method: 'PUT',
    path: '/public/once',
    headers: { 'if-none-match': '*' },
    body: 'x',
  };
  const all = await onAll(() => statusOf(call));
  expect(all.sort()).toEqual([200, ...Array(lanes - 1).fill(412)]);
});

test('an acknowledged bucket change applies in every worker', async () => {
  const anonymous = () =>
    onAll(async () => {
      const response = await fetch(`${cloud.info.endpoints.s3}/public/hot`);
      await response.arrayBuffer();
      return response.status;
    });
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::public/*' },
  ];
  const body = JSON.stringify({ Version: '2012-10-17', Statement });
  expect(new Set(await anonymous())).toEqual(new Set([403]));
  expect(await statusOf({ method: 'PUT', path: '/public?policy', body })).toBeLessThan(300);
  expect(new Set(await anonymous())).toEqual(new Set([200]));
  expect(await statusOf({ method: 'DELETE', path: '/public?policy' })).toBe(204);
  expect(new Set(await anonymous())).toEqual(new Set([403]));
});

test('a deleted IAM key is refused by every worker at once', async () => {
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const iam = async (form: string) => {
    const answer = await s3.send({
      method: 'POST',
      path: '/',
      headers,
      body: `${form}&UserName=u`,
    });
    expect(answer.status).toBe(200);
    return (name: string) => new RegExp(`<${name}>(.*?)<`).exec(`${answer.body}`)?.[1] ?? '';
  };
  await iam('Action=CreateUser');
  const field = await iam('Action=CreateAccessKey');
  const keys = { access_key: field('AccessKeyId'), secret_key: field('SecretAccessKey') };
  const user = new S3Client(cloud.info.endpoints.s3, keys);
  const codes = async () => {
    const answers = await onAll(() => user.send({ method: 'GET', path: '/public/hot' }));
    return new Set(answers.map(({ body }) => /<Code>(.*?)</.exec(`${body}`)?.[1]));
  };
  expect(await codes()).toEqual(new Set(['AccessDenied']));
  await iam(`Action=DeleteAccessKey&AccessKeyId=${keys.access_key}`);
  expect(await codes()).toEqual(new Set(['InvalidAccessKeyId']));
  user.close();
});

test('every worker logs Swift users in, and refuses a revoked token at once', async () => {
  const [session] = await onAll(() => cloud.session());
  const { url = '', token = '' } = session ?? {};
  const head = async () => {
    const request = () => fetch(url, { method: 'HEAD', headers: { 'x-auth-token': token } });
    return new Set((await onAll(request)).map(({ status }) => status));
  };
  expect(await head()).toEqual(new Set([204]));
  const admin = await Keystone.open(cloud.info);
  const headers = { 'x-auth-token': admin.token, 'x-subject-token': token };
  const tokens = `${cloud.info.endpoints.identity}/auth/tokens`;
  expect((await fetch(tokens, { method: 'DELETE', headers })).status).toBe(204);
  expect(await head()).toEqual(new Set([401]));
});

test('metrics add up over the workers, with one line for each device', async () => {
  const heads = /^pileus_s3_requests_total\{operation="HeadBucket"/;
  expect(await statuses({ method: 'HEAD', path: '/public' })).toEqual(new Set([200]));
  expect(await metric(heads)).toBe(lanes);
  expect(await metric(/^pileus_worker_cpu_seconds_total\{worker="3"/)).toBeGreaterThan(0);
  const { blocks, bsize } = fs.statfsSync(cloud.data);
  expect(await metric(/^pileus_device_total_bytes/)).toBe(4 * blocks * bsize);
  expect(await metric(/^pileus_device_rows/)).toBeGreaterThan(stored.size);
});

test('workers come and go under load at the API port, and lose no request, data or count', async () => {
  await cloud.down();
  await restartWith(4, 3000);
  const { identity } = cloud.info.endpoints;
  const lists = /^pileus_s3_requests_total\{operation="ListObjectsV2"/;
  const admin = await cloud.session();
  const catalogUrl = `${new URL(identity).origin}/object-store${new URL(admin.url).pathname}`;
  const headers = { 'x-auth-token': admin.token };
  const get = async (url: string, sent: Record<string, string>) => {
    const response = await fetch(url, { headers: sent });
    await response.arrayBuffer();
    return response.status;
  };
  let [listings, isLoaded] = [0, true];
  const load = onAll(async (lane) => {
    // Half of the clients connect for each request, so some connect while a worker stops accepting.
    const own = lane % 2 === 0 ? headers : { ...headers, connection: 'close' };
    while (isLoaded) expect(await get(`${catalogUrl}/busy?format=xml`, own)).toBe(200);
  });
  const underLoad = async () => {
    for (const round of ['first', 'second']) {
      await until(async () => expect(await workersThatAre('serving')).toBeGreaterThan(1));
      await write(round);
      await expectStored();
      listings += 1;
      const others = await onAll(() => get(identity, headers));
      expect(new Set(others), 'other services answer too').toEqual(new Set([200]));
      await until(async () => expect(await workersThatAre('serving')).toBe(1));
    }
  };
  // A load that outlived a failure would starve the remaining tests.
  const endLoad = () => {
    isLoaded = false;
  };
  await Promise.all([load, underLoad().finally(endLoad)]).finally(endLoad);
  s3.close();
  await until(async () => expect(await workersThatAre('running')).toBe(1));
  expect(await metric(lists)).toBe(listings);
});

test('acknowledged data survives kill -9, and opens with fewer workers', async () => {
  await write('last');
  cloud.killNine();
  await restartWith(3);
  await expectStored();
  await cloud.down();
  await restartWith(1);
  await write('alone');
  await expectStored();
});
