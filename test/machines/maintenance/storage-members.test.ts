/** Maintenance, a rolling upgrade and automatic drain on four storage members under load. */
// @covers membership/maintenance
// @alone
// @needs root namespaces procps address images

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { DrainStatus } from '#membership/status/machine-types';
import { version } from '#membership/version';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { startClientProbes } from '../failover/client-probes.ts';
import {
  controllerOf,
  findLost,
  say,
  takePauses,
  untilHealthy,
  untilWorking,
} from '../failover/cluster-state.ts';
import type { Probe } from '../failover/probe.ts';
import { Releases } from './releases.ts';

const drainAfterMs = 10_000;
const settings = {
  cloud: { partPower: 5, drainAfterMs },
  proxy: { erasurePolicies: 'coded=4+2', classPolicies: 'STANDARD_IA=coded' },
  replicator: {
    settleMs: 200,
    reclaimEveryMs: 3_000,
    tombstoneAgeMs: 20_000,
    tombstoneSettleMs: 0,
  },
};
const next = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));

let machines: TestMachines;
let releases: Releases;
let probes: Probe[] = [];

const pileus = (on: string, command: string) =>
  machines.get(on).pileus(command.split(' '), { timeoutMs: 800_000 });
const status = () => machines.get('m3').status();
const lineOf = async (name: string) => (await status()).machines.find((one) => one.name === name);
const weights = async () => (await status()).devices.map(({ weight }) => weight);
const pids = (file: string) =>
  machines.all.map(({ data }) => fs.readFileSync(join(data, 'run', file), 'utf8'));

const untilDrain = (name: string, state: DrainStatus['state'] | undefined) =>
  until(async () => {
    const { drain } = (await lineOf(name)) ?? {};
    expect(drain?.state, drain?.text ?? `no drain of ${name}`).toBe(state);
  });

async function s3(method: string, key: string, body?: string) {
  const { endpoints, s3: keys } = await machines.get('m3').info();
  const url = new URL(`/probe-s3/${key}`, endpoints.s3);
  const coded = body === undefined ? {} : { 'x-amz-storage-class': 'STANDARD_IA' };
  const { headers } = aws4.sign(
    { host: url.host, path: url.pathname, service: 's3', method, headers: coded, body: body ?? '' },
    { accessKeyId: keys.access_key, secretAccessKey: keys.secret_key },
  );
  const answer = await fetch(url, {
    method,
    headers: headers as Record<string, string>,
    body: body ?? null,
  });
  return { status: answer.status, text: await answer.text() };
}

async function expectShortPauses(during: string): Promise<void> {
  await untilWorking(probes);
  const pauses = takePauses(probes);
  say(`longest pauses during ${during}: ${JSON.stringify(pauses)}`);
  // The deadline of docs/operator/machines.md.
  expect.soft(pauses.S3).toBeLessThanOrEqual(5);
}

beforeAll(async () => {
  machines = await TestMachines.start('maintenance', { count: 4 });
  releases = new Releases(machines.folder);
  await releases.create();
  const [first, others] = [await releases.clone('first'), await releases.clone('others')];
  for (const machine of machines.all) machine.program = machine.name === 'm1' ? first : others;
  await machines.formCluster(settings, ['--only', 'storage']);
  await pileus('m2', `address set ${machines.sharedAddress}`);
  await untilHealthy(machines.all);
  probes = await startClientProbes(machines.get('m3'));
  await untilWorking(probes);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  await Promise.all(probes.map((probe) => probe.stop()));
  await machines?.remove();
});

test('a rolling upgrade stops at a failure, and continues when it is repeated', async () => {
  await releases.publish(next);
  const supervisors = pids('pid');
  const lock = join(machines.folder, 'first/.git/index.lock');
  fs.writeFileSync(lock, '');
  await expect(pileus('m3', `upgrade v${next}`)).rejects.toThrow(
    'stopped at m1 (4 of 4), step install',
  );
  expect((await status()).problems.join()).toContain('repeat the command to continue');
  const upgraded = pids('data-plane.pid').slice(1);
  fs.rmSync(lock);
  say(await pileus('m4', `upgrade v${next}`));
  expect(pids('data-plane.pid').slice(1)).toEqual(upgraded);
  expect(pids('pid')).toEqual(supervisors);
  const nodes = JSON.parse(await pileus('m3', 'node list --json'));
  expect(nodes).toMatchObject(machines.all.map(() => ({ version: next })));
  await expectShortPauses('the upgrade');
});

test('the controller enters maintenance, and is not drained while it is off', async () => {
  await untilHealthy(machines.all);
  expect(await controllerOf(machines.get('m3'))).toBe('m2');
  const before = await weights();
  await pileus('m2', 'maintenance start m2 --reason firmware');
  expect(await lineOf('m2')).toMatchObject({
    controller: false,
    maintenance: { state: 'active', reason: 'firmware' },
  });
  expect(await pileus('m3', 'address show')).toMatch(/is on m[134]\./);
  expect(await pileus('m3', 'node list')).toMatch(/^m2 .*maintenance: active$/m);
  for (const command of ['maintenance start m4', 'restart', 'node may-stop m4'])
    await expect(pileus('m3', command)).rejects.toThrow('m2 is in maintenance');
  await machines.get('m2').powerOff();
  await sleep(2 * drainAfterMs);
  expect(await weights()).toEqual(before);
  await machines.get('m2').boot();
  await pileus('m3', 'maintenance end m2');
  await untilHealthy(machines.all);
  await expectShortPauses('maintenance');
});

test('a dead machine is drained, and returns to its weights without deleted data', async () => {
  const before = await weights();
  const body = 'fragments '.repeat(200_000);
  const numbers = [1, 2, 3, 4];
  for (const key of numbers.flatMap((n) => [`kept-${n}`, `deleted-${n}`]))
    expect((await s3('PUT', key, body)).status).toBe(200);
  await machines.get('m4').powerOff();
  await untilDrain('m4', 'scheduled');
  await expect(pileus('m3', 'maintenance start m2')).rejects.toThrow('m4 is down');
  for (const n of numbers) expect((await s3('DELETE', `deleted-${n}`)).status).toBe(204);
  const tombstonesAreOld = sleep(30_000);
  await untilDrain('m4', 'drained');
  const { redundancy, copies, notes } = await status();
  say(notes.join('\n'));
  expect(redundancy.degraded).toBe(0);
  expect(copies.fragments.rebuilt).toBeGreaterThan(0);
  await tombstonesAreOld;
  expect((await status()).copies.reclaim.forgottenRows).toBe(copies.reclaim.forgottenRows);
  await machines.get('m4').boot();
  await untilDrain('m4', undefined);
  await untilHealthy(machines.all);
  expect(await weights()).toEqual(before);
  for (const n of numbers) {
    expect((await s3('GET', `deleted-${n}`)).status).toBe(404);
    expect((await s3('GET', `kept-${n}`)).text === body).toBe(true);
  }
});

test('no acknowledged write was lost', async () => {
  expect(await findLost(probes)).toEqual([]);
});
