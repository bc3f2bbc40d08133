/** A service that fails to start is reported, and independent services keep running. */
// @needs images

import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { portOf } from '#membership/ports';
import { pileus, type TestCloud } from '../support/cloud.ts';
import { cloudStatus, startSimulated } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';
import { VolumeApi } from '../support/volume-api.ts';

let cloud: TestCloud;
let volumes: VolumeApi;
let imageId: string;
let volumeId: string;

async function api(method: string, path: string, body?: object | Buffer) {
  const isBytes = Buffer.isBuffer(body);
  const type = isBytes ? 'application/octet-stream' : 'application/json';
  const response = await fetch(`${cloud.info.endpoints.api}${path}`, {
    method,
    headers: { 'x-auth-token': volumes.token, ...(body && { 'content-type': type }) },
    body: isBytes ? new Uint8Array(body) : body === undefined ? null : JSON.stringify(body),
  });
  return { status: response.status, text: await response.text() };
}

/** Restarts with these files in the data folder, after removing those of the last call. */
async function restartWith(files: Record<string, string>, meanwhile?: () => Promise<void>) {
  await cloud.down();
  for (const name of ['backup-targets.yaml', 'policy.yaml', 'monitors', 'hosts.json'])
    fs.rmSync(join(cloud.data, name), { recursive: true, force: true });
  for (const [name, text] of Object.entries(files)) {
    fs.mkdirSync(join(cloud.data, name, '..'), { recursive: true });
    fs.writeFileSync(join(cloud.data, name), text, { mode: 0o600 });
  }
  await meanwhile?.();
  await cloud.restart();
}

const command = (...args: string[]) => pileus([...args, '--data', cloud.data]);

async function notRunning(): Promise<Record<string, string>> {
  const { services } = await cloudStatus(cloud);
  const lines = services.filter(({ state }) => state !== 'running');
  return Object.fromEntries(lines.map((one) => [one.name, one.waitsFor ?? one.state]));
}

const statusOf = async (id: string) => (await volumes.ok('GET', `/volumes/${id}`)).volume.status;
const available = (id: string) =>
  until(
    () => statusOf(id),
    (status) => status === 'available',
  );

/** Resets the finished operation, as if the cloud had stopped right after the request. */
async function leaveReimage(): Promise<void> {
  const db = new DatabaseSync(join(cloud.data, 'state', 'pileus.sqlite'));
  const { changes } = db
    .prepare(
      `UPDATE operation SET state = 'waiting', step = 0, ended_at_us = NULL, due_at_us = 0, lease_until_us = 0, memory = '{}'
       WHERE workflow = 'volume.reimage'`,
    )
    .run();
  db.close();
  expect(changes).toBe(1);
}

async function reimage(): Promise<{ state: string; attempts: number; error: unknown }> {
  const listed = await api('GET', '/control/v1/operations?workflow=volume.reimage');
  return JSON.parse(listed.text).operations[0];
}

beforeAll(async () => {
  cloud = await startSimulated('failed-services', { operations: { retryMsMax: 200 } });
  volumes = await VolumeApi.open(cloud);
  const image = { name: 'disk', disk_format: 'raw', container_format: 'bare' };
  imageId = JSON.parse((await api('POST', '/image/v2/images', image)).text).id;
  await api('PUT', `/image/v2/images/${imageId}/file`, Buffer.alloc(1 << 20, 7));
  volumeId = (await volumes.ok('POST', '/volumes', { volume: { size: 1 } })).volume.id;
  await available(volumeId);
  await volumes.ok('POST', `/volumes/${volumeId}/action`, { 'os-reimage': { image_id: imageId } });
  await until(reimage, ({ state }) => state === 'succeeded');
});
afterAll(() => cloud.remove());

test('reports a bad backup-targets.yaml, a broken monitor and a port in use', async () => {
  const taken = createServer();
  const port = portOf(cloud.portBase, 'dashboard');
  await restartWith(
    { 'backup-targets.yaml': 'far: { endpoint: 7 }', 'monitors/room.mjs': 'export default {' },
    async () => {
      await leaveReimage();
      await new Promise<void>((resolve) => taken.listen(port, '127.0.0.1', resolve));
    },
  );
  taken.close();
  expect(await notRunning()).toEqual({
    volume: 'failed',
    monitors: 'failed',
    dashboard: 'failed',
    compute: 'volume',
    baremetal: 'volume',
    orchestration: 'volume',
  });
  const cause = /service volume failed to start: .*backup-targets.yaml: expected names/;
  const [up, doctor, list] = await Promise.all([
    command('up'),
    command('doctor'),
    command('volume', 'list'),
  ]);
  expect(up.stdout).toMatch(cause);
  expect(doctor.stdout).toMatch(/failed to start: Another program uses this address.*\n +→ stop/);
  expect(doctor.stdout).toMatch(/room.mjs cannot be loaded/);
  expect(list.stderr).toMatch(cause);
  const health = await fetch(cloud.info.endpoints.health);
  expect([health.status, await health.json()]).toMatchObject([
    200,
    { healthy: false, degraded: true },
  ]);

  expect(await api('POST', '/volume/v3/volumes', Buffer.alloc(10))).toEqual({
    status: 503,
    text: expect.stringMatching(/expected names.*Remedy: correct backup-targets.yaml/),
  });
  expect(await api('GET', '/compute/v2.1/servers')).toEqual({
    status: 503,
    text: expect.stringContaining('compute waits for volume'),
  });
  for (const path of ['/image/v2/images', '/network/v2.0/networks', '/metric/v1/metric'])
    expect((await api('GET', path)).status, path).toBe(200);
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  expect((await s3.send({ method: 'PUT', path: '/meanwhile' })).status).toBe(200);
  s3.close();
  expect(await reimage()).toMatchObject({ state: 'waiting', error: null });
});

test('volumes and storage nodes work without images and networks, and image operations wait', async () => {
  await restartWith({ 'policy.yaml': 'image: { no_such_rule: "@" }', 'hosts.json': '[]' });
  expect(await notRunning()).toEqual({
    image: 'failed',
    'host-registry': 'failed',
    network: 'host-registry',
    'load-balancer': 'host-registry',
    compute: 'image',
    baremetal: 'image',
    orchestration: 'image',
  });
  await available((await volumes.ok('POST', '/volumes', { volume: { size: 1 } })).volume.id);
  const refused = await volumes.call('POST', '/volumes', {
    volume: { size: 1, imageRef: imageId },
  });
  expect(refused.body.serviceUnavailable.message).toMatch(/image failed to start: .*no_such_rule/);

  const token = /join (\S+)/.exec(await cloud.pileus(['node', 'add', 'far', '--zone', '9']))?.[1];
  const place = ['--host', '127.0.0.1', '--port', String(cloud.portBase + 12)];
  const joined = await pileus(['join', token ?? '', ...place, '--data', `${cloud.data}-far`]);
  expect(joined.stdout).toContain('run storage');

  const waiting = await until(reimage, ({ error }) => error !== null);
  expect(waiting.state).toMatch(/waiting|running/);
  expect(JSON.stringify(waiting.error)).toContain('image failed to start');
});

test('once the causes are fixed, a restart runs all services and finishes the operation', async () => {
  await restartWith({});
  expect(await notRunning()).toEqual({});
  await until(reimage, ({ state }) => state === 'succeeded');
  expect((await api('GET', `/image/v2/images/${imageId}/file`)).text).toBe('\x07'.repeat(1 << 20));
});
