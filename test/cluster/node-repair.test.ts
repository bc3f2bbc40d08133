/** Storage nodes refill each other: the controller has no devices, and copies nothing. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { SplitCloud } from '../support/split-cloud.ts';

const objects = 30;
const objectBytes = 200_000;

test('a storage node with an empty disk is refilled by the other nodes', async () => {
  const cloud = await SplitCloud.start('node-repair', 3, (folder) => {
    // The first scrub finds the devices empty, and by default the next is a month away.
    const settings = { replicator: { scrubEveryMs: 1000 } };
    for (const file of fs.globSync(join(folder, '*.yaml')))
      fs.appendFileSync(file, stringify({ settings }));
  });
  onTestFinished(() => cloud.remove());
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  const bodyOf = (at: number) => noise(objectBytes, `object ${at} `);
  await fetch(`${url}/kept`, { method: 'PUT', headers });
  for (let at = 0; at < objects; at++) {
    const put = await fetch(`${url}/kept/o${at}`, { method: 'PUT', headers, body: bodyOf(at) });
    expect(put.status).toBe(201);
  }
  const metrics = async () => (await fetch(cloud.info.endpoints.metrics)).text();
  const gauge = async (name: string) =>
    Number(new RegExp(`^pileus_replicator_${name} (\\S+)`, 'm').exec(await metrics())?.[1]);

  await cloud.killNine('storage-2');
  const devices = join(cloud.folder, 'storage-2', 'devices');
  for (const name of fs.readdirSync(devices)) fs.rmSync(join(devices, name), { recursive: true });
  await cloud.startProcess('storage-2', ['storage']);
  await until(async () => (await gauge('copied_bytes')) >= objects * objectBytes);
  await until(async () => (await gauge('refilling_devices')) === 0);
  await until(async () => (await gauge('scrubbed_bytes')) > 0);
  expect(await metrics()).not.toContain('pileus_replicator_device_bytes{');

  await cloud.killNine('storage-3');
  for (let at = 0; at < objects; at++) {
    const got = await fetch(`${url}/kept/o${at}`, { headers });
    expect(Buffer.from(await got.arrayBuffer()).equals(bodyOf(at))).toBe(true);
  }
});
