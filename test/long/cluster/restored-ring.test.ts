/** Restores an online backup after the ring has changed, and lets it replace the original. */
// @covers cli/backup membership/ring

import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import type { TestCloud } from '../../support/cloud.ts';
import { startSimulated } from '../../support/light-clouds.ts';
import { S3Client } from '../../support/s3-client.ts';

let cloud: TestCloud;
const bodies = new Map<string, Buffer>();
const passphrase = { input: 'the way back' };

/** A webhook and a replica's store. */
const received: string[] = [];
const outside = createServer((request, response) => {
  if (request.method !== 'GET') received.push(`${request.method} ${request.url?.split('?')[0]}`);
  request.resume().on('end', () => response.writeHead(request.method === 'HEAD' ? 404 : 200).end());
});
let endpoint: string;

beforeAll(async () => {
  await once(outside.listen(0, '127.0.0.1'), 'listening');
  endpoint = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
  cloud = await startSimulated('restored-ring', {
    cloud: { replicas: 3, partPower: 6 },
    s3: { notificationTargets: `hook=${endpoint}/hook` },
    replicator: { passEveryMs: 1000 },
  });
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  await fetch(`${url}/kept`, { method: 'PUT', headers });
  for (let at = 0; at < 40; at++) {
    const body = noise(at % 2 === 0 ? 300 : 200_000, `object ${at} `);
    bodies.set(`o${at}`, body);
    expect((await fetch(`${url}/kept/o${at}`, { method: 'PUT', headers, body })).status).toBe(201);
  }
});

afterAll(async () => {
  await cloud.remove();
  outside.close();
});

const status = async () => (await call(dataFolder(cloud.data), 'status')) as CloudStatus;

const untilHealthy = () => until(status, ({ healthy }) => healthy);

async function expectAllThere(): Promise<void> {
  const { url, token } = await cloud.session();
  for (const [name, body] of bodies) {
    const found = await fetch(`${url}/kept/${name}`, { headers: { 'x-auth-token': token } });
    expect([name, found.status]).toEqual([name, 200]);
    expect(Buffer.from(await found.arrayBuffer()).equals(body)).toBe(true);
  }
}

test('the latest ring and disks are kept, and no disk has to be emptied', async () => {
  const backup = join(cloud.data, '..', 'backup');
  await cloud.pileus(['backup', 'create', backup], passphrase);
  await cloud.down();
  fs.rmSync(join(cloud.data, 'devices', 'd2'), { recursive: true });
  await cloud.restart();
  await untilHealthy();
  await cloud.pileus(['ring', 'add-device', '--zone', '5']);
  await cloud.pileus(['ring', 'apply', '--weight', 'd5=100', '--wait']);
  await cloud.down();

  await cloud.pileus(['backup', 'restore', backup], passphrase);
  await cloud.restart();
  const { devices, repaired } = await untilHealthy();
  expect(devices.map(({ name }) => name)).toEqual(['d1', 'd2', 'd3', 'd4', 'd5']);
  expect(repaired.join()).toContain("than the devices'");
  await expectAllThere();
});

test('the ID of a removed device is not reused', async () => {
  await cloud.pileus(['ring', 'apply', '--remove', 'd5', '--wait']);
  expect((await cloud.pileus(['ring', 'add-device', '--zone', '5'])).trim()).toBe('d6');
  await untilHealthy();
  await expectAllThere();
});

test('the restored cloud sends nothing until it takes over, and then all that has waited', async () => {
  const keys = { accessKey: 'key', secretKey: 'secret' };
  const targets = { far: { endpoint, ...keys, projects: ['*'], buckets: ['*'] } };
  const file = join(cloud.data, 'replication-targets.yaml');
  fs.writeFileSync(file, JSON.stringify(targets), { mode: 0o600 });
  const client = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  const documents = {
    '': '',
    '?versioning': '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
    '?notification':
      '<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::hook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>',
    '?replication':
      '<ReplicationConfiguration><Role>none</Role><Rule><Status>Enabled</Status><Prefix></Prefix><Destination><Bucket>arn:aws:s3:far::copy</Bucket></Destination></Rule></ReplicationConfiguration>',
    '/paper': 'text',
  };
  for (const [path, body] of Object.entries(documents))
    expect((await client.send({ method: 'PUT', path: `/papers${path}`, body })).status).toBe(200);
  await cloud.pileus(['backup', 'review', 'finish']);
  const env = { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' };
  for (const command of ['protect', 'create'])
    await expect(
      cloud.pileus(['backup', command, 's3://far/cloud'], { ...passphrase, env }),
    ).rejects.toThrow('backup take-over');
  const share = join(cloud.data, '..');
  await cloud.pileus(['volume', 'create', 'disk', '--size', '1GiB']);
  for (const words of [
    ['backup', 'create', join(share, 'backup')],
    ['volume', 'backup', 'disk', '--to', share],
  ])
    await expect(cloud.pileus(words, passphrase)).rejects.toThrow('backup take-over');
  await cloud.pileus(['backup', 'create', join(share, 'another')], passphrase);
  expect((await status()).problems.join()).toContain('pileus backup take-over');
  expect(received).toEqual([]);

  await cloud.pileus(['backup', 'take-over']);
  await until(async () =>
    expect(received).toEqual(expect.arrayContaining(['POST /hook', 'PUT /copy/paper'])),
  );
  expect((await status()).problems.join()).not.toContain('restored copy');
});
