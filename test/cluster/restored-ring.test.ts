/** Restores an online backup after one disk was replaced and another added. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import type { TestCloud } from '../support/cloud.ts';
import { startSimulated } from '../support/light-clouds.ts';

let cloud: TestCloud;
const bodies = new Map<string, Buffer>();
const passphrase = { input: 'the way back' };

beforeAll(async () => {
  cloud = await startSimulated('restored-ring', {
    cloud: { partPower: 6 },
    replicator: { passEveryMs: 1000 },
  });
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  await fetch(`${url}/kept`, { method: 'PUT', headers });
  for (let at = 0; at < 40; at++) {
    const body = Buffer.alloc(at % 2 === 0 ? 300 : 200_000, `object ${at} `);
    bodies.set(`o${at}`, body);
    expect((await fetch(`${url}/kept/o${at}`, { method: 'PUT', headers, body })).status).toBe(201);
  }
});

afterAll(() => cloud.remove());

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
  await cloud.pileus(['backup', backup], passphrase);
  await cloud.down();
  fs.rmSync(join(cloud.data, 'devices', 'd2'), { recursive: true });
  await cloud.restart();
  await untilHealthy();
  await cloud.pileus(['ring', 'add-device', '--zone', '5']);
  await cloud.pileus(['ring', 'apply', '--weight', 'd5=100', '--wait']);
  await cloud.down();

  await cloud.pileus(['restore', backup], passphrase);
  await cloud.restart();
  const { devices, mended } = await untilHealthy();
  expect(devices.map(({ name }) => name)).toEqual(['d1', 'd2', 'd3', 'd4', 'd5']);
  expect(mended.join()).toContain("than the devices'");
  await expectAllThere();
});

test('the ID of a removed device is not reused', async () => {
  await cloud.pileus(['ring', 'apply', '--remove', 'd5', '--wait']);
  expect((await cloud.pileus(['ring', 'add-device', '--zone', '5'])).trim()).toBe('d6');
  await untilHealthy();
  await expectAllThere();
});
