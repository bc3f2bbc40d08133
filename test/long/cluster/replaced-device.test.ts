/** Repair of emptied and lost devices, and of corrupted bytes. */
// @covers replicator/devices membership/disks

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import type { CloudStatus } from '#membership/status/cloud-status';
import { TestCloud, testWorkers } from '../../support/cloud.ts';
import { cloudStatus, simulated } from '../../support/light-clouds.ts';

const settings = (enabled: boolean) =>
  JSON.stringify(
    simulated({
      cloud: { replicas: 3, workers: testWorkers },
      replicator: { enabled, passEveryMs: 1000, scrubEveryMs: 1000 },
    }),
  );

let cloud: TestCloud;
const bodies = new Map<string, Buffer>();
const sizes = [10, 3000, 40_000, 300_000, 1_300_000];

beforeAll(async () => {
  cloud = await TestCloud.start('replaced-device', settings(true));
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  await fetch(`${url}/kept`, { method: 'PUT', headers });
  for (let at = 0; at < 60; at++) {
    const body = noise(sizes[at % sizes.length] ?? 0, `object ${at} `);
    bodies.set(`o${at}`, body);
    const put = await fetch(`${url}/kept/o${at}`, { method: 'PUT', headers, body });
    expect(put.status).toBe(201);
  }
});

afterAll(() => cloud.remove());

const status = () => cloudStatus(cloud);
const untilStatus = (holds: (now: CloudStatus) => boolean) => until(status, holds);

async function expectAllThere(): Promise<void> {
  const { url, token } = await cloud.session();
  for (const [name, body] of bodies) {
    const response = await fetch(`${url}/kept/${name}`, { headers: { 'x-auth-token': token } });
    expect([name, response.status]).toEqual([name, 200]);
    expect(Buffer.from(await response.arrayBuffer()).equals(body)).toBe(true);
  }
  const listing = await fetch(`${url}/kept`, { headers: { 'x-auth-token': token } });
  expect((await listing.text()).trim().split('\n').length).toBe(bodies.size);
}

function empty(device: string): void {
  fs.rmSync(join(cloud.data, 'devices', device), { recursive: true });
}

test('an emptied device is refilled, so that the loss of another is tolerated', async () => {
  await cloud.down();
  empty('d2');
  await cloud.restart();
  await expectAllThere();
  const done = await untilStatus(({ devices }) =>
    devices.every(({ refilled }) => refilled === undefined),
  );
  expect(done.copies.copiedBytes).toBeGreaterThan(1_000_000);
  await cloud.down();
  empty('d3');
  // With repair off, this device serves no reads, so they come from the other devices.
  fs.writeFileSync(join(cloud.data, 'settings.yaml'), settings(false));
  await cloud.restart();
  expect((await status()).devices.filter(({ refilled }) => refilled !== undefined).length).toBe(1);
  await expectAllThere();
  await cloud.down();
  fs.writeFileSync(join(cloud.data, 'settings.yaml'), settings(true));
  await cloud.restart();
  await untilStatus(({ devices }) => devices.every(({ refilled }) => refilled === undefined));
});

test('a replaced disk is refused when it returns, because it has missed deletions', async () => {
  const path = (name: string) => join(cloud.data, 'devices', name);
  const { url, token } = await cloud.session();
  const headers = { 'x-auth-token': token };
  const put = await fetch(`${url}/kept/gone`, { method: 'PUT', headers, body: 'gone' });
  expect(put.status).toBe(201);
  await cloud.down();
  fs.renameSync(path('d1'), path('d1.old'));
  await cloud.restart();
  await untilStatus(({ devices }) => devices.every((one) => one.refilled === undefined));
  const session = await cloud.session();
  const again = { headers: { 'x-auth-token': session.token } };
  const gone = `${session.url}/kept/gone`;
  expect((await fetch(gone, { ...again, method: 'DELETE' })).status).toBe(204);
  await cloud.down();
  fs.renameSync(path('d1'), path('d1.new'));
  fs.renameSync(path('d1.old'), path('d1'));
  await cloud.restart();
  const { problems } = await status();
  expect(problems.join()).toContain('This disk was replaced and its data is stale');
  await expectAllThere();
  await cloud.down();
  fs.renameSync(path('d1'), path('d1.old'));
  fs.renameSync(path('d1.new'), path('d1'));
  await cloud.restart();
  await expectAllThere();
});

/** Flips one byte of an object's stored data, on the first device that has it in `folder`. */
function flipByte(folder: 'blobs' | 'log', object: string): void {
  const marker = bodies.get(object)?.subarray(0, 32) ?? expect.unreachable();
  for (const name of ['d1', 'd2', 'd3', 'd4']) {
    const path = join(cloud.data, 'devices', name, folder);
    for (const entry of fs.readdirSync(path, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const file = join(entry.parentPath, entry.name);
      // A write may have been repeated on a busy host, and the last copy is the live one.
      const at = fs.readFileSync(file).lastIndexOf(marker);
      if (at < 0) continue;
      const descriptor = fs.openSync(file, 'r+');
      fs.writeSync(descriptor, Buffer.of(~marker.readUInt8()), 0, 1, at);
      fs.closeSync(descriptor);
      return;
    }
  }
  throw new Error(`no device has ${object} in ${folder}`);
}

test('a flipped byte in a log or a blob is detected and repaired', async () => {
  const flips = [
    ['blobs', 'o4'],
    ['log', 'o2'],
    ['log', 'o1'],
  ] as const;
  for (const [folder, object] of flips) {
    const { healed } = (await status()).copies;
    flipByte(folder, object);
    const now = await untilStatus(
      ({ copies, devices }) =>
        copies.healed > healed && devices.every(({ quarantined }) => quarantined === 0),
    );
    expect(now.copies.healed).toBeGreaterThan(healed);
    await expectAllThere();
  }
});
