/** Empties as many devices as the erasure code tolerates, rebuilds them under load, and repeats. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import type { TestCloud } from '../support/cloud.ts';
import { cloudStatus, startStorage } from '../support/light-clouds.ts';

// Rows have five replicas here, so that they also survive the loss of two devices.
const settings = {
  cloud: { devices: 7, replicas: 5, partPower: 6 },
  proxy: { erasurePolicies: 'cold=4+2 deep=8+4' },
  replicator: { passEveryMs: 1000 },
};

let cloud: TestCloud;
const bodies = new Map<string, Buffer>();
const sizes = [10, 40_000, 100_000, 1_300_000, 5_000_000];

beforeAll(async () => {
  cloud = await startStorage('erasure', settings);
});

afterAll(() => cloud.remove());

async function write(from: number, end: number): Promise<void> {
  const { url, token } = await cloud.session();
  for (let at = from; at < end; at++) {
    const body = noise(sizes[at % sizes.length] ?? 0, `object ${at} `);
    const put = await fetch(`${url}/cold/o${at}`, {
      method: 'PUT',
      headers: { 'x-auth-token': token },
      body,
    });
    expect(put.status).toBe(201);
    bodies.set(`o${at}`, body);
  }
}

async function expectAllThere(): Promise<void> {
  const { url, token } = await cloud.session();
  for (const [name, body] of bodies) {
    const response = await fetch(`${url}/cold/${name}`, { headers: { 'x-auth-token': token } });
    expect([name, response.status]).toEqual([name, 200]);
    expect(Buffer.from(await response.arrayBuffer()).equals(body)).toBe(true);
  }
}

/** Waits until repair has finished. */
const whole = () =>
  until(
    () => cloudStatus(cloud),
    ({ devices, copies: { fragments } }) =>
      devices.every(({ refilled, catchingUp }) => refilled === undefined && catchingUp !== true) &&
      fragments.lacking === 0 &&
      fragments.rebuilt > 0,
  );

async function emptied(...devices: readonly string[]): Promise<void> {
  await cloud.down();
  for (const device of devices) fs.rmSync(join(cloud.data, 'devices', device), { recursive: true });
  await cloud.restart();
}

test('refuses a policy that needs more devices, and lists the others', async () => {
  const { url, token } = await cloud.session();
  const make = (name: string, policy: string) =>
    fetch(`${url}/${name}`, {
      method: 'PUT',
      headers: { 'x-auth-token': token, 'x-storage-policy': policy },
    });
  expect((await make('deep', 'deep')).status).toBe(400);
  expect((await make('cold', 'cold')).status).toBe(201);
  const info = (await (await fetch(new URL('/info', url))).json()) as {
    swift: { policies: { name: string }[] };
  };
  expect(info.swift.policies.map(({ name }) => name)).toEqual(['default', 'cold', 'deep']);
});

test('data survives the loss of two devices, and of two others after repair', async () => {
  await write(0, 15);
  await emptied('d2', 'd5');
  await Promise.all([expectAllThere(), write(15, 25)]);
  const first = await whole();
  expect(first.copies.irreparable).toEqual([]);
  await expectAllThere();
  await emptied('d1', 'd6');
  await expectAllThere();
  const second = await whole();
  expect(second.copies.irreparable).toEqual([]);
  await expectAllThere();
});
