/**
 * Ring changes under Swift and S3 load: adding, draining and removing devices, changing the replica
 * count, pause, undo and a crash. Clients see no error, and the moves match the plan.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { launcher, runOk, type TestCloud } from '../support/cloud.ts';
import { cloudStatus, startStorage } from '../support/light-clouds.ts';
import { RingGate } from '../support/ring-gate.ts';
import { MixedLoad } from './mixed-load.ts';

const settings = {
  cloud: { replicas: 3, partPower: 6, waveMovesMax: 16 },
  replicator: { passEveryMs: 1000 },
};

interface Plan {
  readonly bytes: number;
  readonly replicas_moved: number;
  readonly waves: number;
  readonly exposure: { readonly in_motion_max: number };
  readonly devices: readonly { readonly device: string; readonly arriving_bytes: number }[];
}

interface Progress {
  readonly state: string;
  readonly wave: number;
  readonly waves: number;
  readonly moved_bytes: number;
  readonly planned_bytes: number;
  readonly last_error: string | null;
}

let cloud: TestCloud;
let load: MixedLoad;
let gate: RingGate;
const kept = new Map<string, Buffer>();

beforeAll(async () => {
  cloud = await startStorage('ring-change', settings);
  gate = new RingGate(cloud);
  await cloud.down();
  await restart();
  const { url, token } = await cloud.session();
  load = new MixedLoad(
    { url, token, s3: cloud.info.endpoints.s3, keys: cloud.info.s3 },
    { sizes: [1, 100, 4096], namesPerClient: 5, restMs: 100 },
  );
  await load.prepare();
  const headers = { 'x-auth-token': token };
  await fetch(`${url}/kept`, { method: 'PUT', headers });
  for (let at = 0; at < 60; at++) {
    const body = noise(at % 3 === 0 ? 600_000 : 12_000, `object ${at} `);
    kept.set(`o${at}`, body);
    expect((await fetch(`${url}/kept/o${at}`, { method: 'PUT', headers, body })).status).toBe(201);
  }
});

afterAll(async () => {
  load.close();
  await cloud.remove();
});

const restart = () => cloud.restart([], { env: gate.env });

const ring = async <T>(...args: string[]): Promise<T> =>
  JSON.parse(await cloud.pileus(['ring', ...args, '--json'])) as T;

/** A direct call, which is cheaper than a command. */
const control = async <T>(
  name: 'apply' | 'status' | 'pause' | 'resume' | 'undo',
  args: Record<string, unknown> = {},
): Promise<T> => (await call(dataFolder(cloud.data), `ring-${name}`, args)) as T;

const progress = () => control<Progress>('status');
const applyHeld = (request: object, meanwhile: () => Promise<unknown>) =>
  gate.hold(() => control<Plan>('apply', { weights: {}, remove: [], ...request }), meanwhile);
const done = () => until(progress, ({ state }) => state !== 'running' && state !== 'undoing');

async function underLoad(work: () => Promise<void>): Promise<void> {
  const stop = new AbortController();
  const running = load.run(4, stop.signal);
  try {
    await work();
  } finally {
    stop.abort();
    await running;
  }
  expect(await load.check()).toEqual([]);
}

async function expectAllStored(): Promise<void> {
  const { url, token } = await cloud.session();
  for (const [name, body] of kept) {
    const found = await fetch(`${url}/kept/${name}`, { headers: { 'x-auth-token': token } });
    expect([name, found.status]).toEqual([name, 200]);
    expect(Buffer.from(await found.arrayBuffer()).equals(body)).toBe(true);
  }
}

function expectForetold(plan: Plan, moved: Progress): void {
  expect(plan.bytes).toBeGreaterThan(1_000_000);
  expect(plan.exposure.in_motion_max).toBe(1);
  expect(Math.abs(moved.moved_bytes / plan.bytes - 1)).toBeLessThan(0.02);
}

test('a device is added, drained and removed without a client error', async () => {
  await underLoad(async () => {
    const nowhere = ['ring', 'add-device', '/no/such/folder', '--zone', '5'];
    await expect(cloud.pileus(nowhere)).rejects.toThrow('does not exist. Create it');
    const added = (await cloud.pileus(['ring', 'add-device', '--zone', '5'])).trim();
    expect(added).toBe('d5');
    const fill = await ring<Plan>('apply', '--weight', 'd5=100');
    expect(fill.waves).toBeGreaterThan(1);
    expectForetold(fill, await done());
    const drain = await ring<Plan>('apply', '--drain', 'd2');
    expectForetold(drain, await done());
    await ring<Plan>('apply', '--remove', 'd2');
    expect((await done()).state).toBe('done');
  });
  expect(load.refused).toEqual([]);
  const status = await cloudStatus(cloud);
  expect(status.devices.map(({ name }) => name)).toEqual(['d1', 'd3', 'd4', 'd5']);
  await expectAllStored();
});

test('a change to four replicas is paused and undone', async () => {
  await underLoad(async () => {
    const more = await applyHeld({ replicas: 4 }, () => control('pause'));
    const held = await progress();
    expect(held).toMatchObject({ state: 'paused', wave: 1 });
    await control('resume');
    expectForetold(more, await done());
    expect(held.waves).toBe(more.waves);
    await applyHeld({ replicas: 3 }, () => control('undo'));
    expect((await done()).state).toBe('undone');
    await ring<Plan>('apply', '--replicas', '3');
    expect((await done()).state).toBe('done');
  });
  expect(load.refused).toEqual([]);
  await expectAllStored();
});

test('a change resumes after a kill, and a dead device is removed', async () => {
  await applyHeld({ weights: { d1: 50 } }, async () => cloud.killNine());
  await restart();
  expect((await done()).state).toBe('done');
  await expectAllStored();
  cloud.killNine();
  const dead = join(cloud.data, 'devices', 'd3');
  fs.rmSync(dead, { recursive: true });
  fs.writeFileSync(dead, 'what was a folder is a disk that died');
  await restart();
  await cloud.pileus(['ring', 'apply', '--remove', 'd3']);
  expect((await done()).state).toBe('done');
  await expectAllStored();
});

test('a new device takes over a running change', async () => {
  await applyHeld({ weights: { d1: 100 } }, () => control('pause'));
  expect((await cloud.pileus(['ring', 'add-device', '--zone', '6'])).trim()).toBe('d6');
  await ring<Plan>('apply');
  expect((await done()).state).toBe('done');
  const { devices } = await cloudStatus(cloud);
  expect(devices[0]).toMatchObject({ name: 'd1', weight: 100 });
  expect(devices.at(-1)?.weight).toBeGreaterThan(0);
  await expectAllStored();
});

test('a storage node joins during a change, and is in the ring after it', async () => {
  const token = /join (\S+)/.exec(await cloud.pileus(['node', 'add', 'far', '--zone', '9']))?.[1];
  await applyHeld({ weights: { d1: 50 } }, () => control('pause'));
  const place = ['--host', '127.0.0.1', '--port', String(cloud.portBase + 12)];
  await runOk(launcher, ['join', token ?? '', ...place, '--data', `${cloud.data}-far`]);
  await control('resume');
  expect((await done()).state).toBe('done');
  expect((await cloudStatus(cloud)).devices.at(-1)).toMatchObject({ node: 'far', weight: 0 });
});
