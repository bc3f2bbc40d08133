/** The advice about the disks of one machine, run as printed. The tests run in order. */
// @slow

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Failure } from '#common/failure';
import { until } from '#common/testing/until';
import { pileus, type TestCloud } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { followAdvice, type Shell } from '../support/printed-advice.ts';

let cloud: TestCloud;
let machine: LoopbackMember;
const buckets = Array.from({ length: 8 }, (_, at) => `/bucket${at}`);

beforeAll(async () => {
  cloud = await startStorage('disk-advice', {
    cloud: { replicas: 3, devices: 4, partPower: 4, workers: 1 },
    replicator: { settleMs: 50 },
  });
  machine = new LoopbackMember(cloud);
  for (const path of buckets) {
    await machine.s3(cloud.info.s3, { method: 'PUT', path });
    await machine.s3(cloud.info.s3, { method: 'PUT', path: `${path}/key`, body: path });
  }
});

afterAll(() => cloud.remove());

const shell: Shell = (args) => machine.pileus(...args);
const emptyDisk = () => fs.mkdtempSync(join(cloud.data, '..', 'disk-'));
const onEmptyDisk = () => ({ values: { MOUNT_POINT: emptyDisk() } });
const problems = async () => (await machine.call('status')).problems.join('\n');
const refusal = (call: Promise<unknown>) => call.then(() => 'it succeeded', String);

async function expectObjects(): Promise<void> {
  for (const path of buckets)
    expect(
      `${(await machine.s3(cloud.info.s3, { method: 'GET', path: `${path}/key` })).body}`,
    ).toBe(path);
}

async function untilHealthy(): Promise<void> {
  await until(async () => expect(await problems()).toBe(''));
  await until(async () => (await machine.call('ring-status')).state !== 'running');
  await expectObjects();
}

test('a stopped disk is started or replaced, and a repeated command says that nothing changed', async () => {
  await machine.call('disk-stop', { device: 'd1' });
  expect(await machine.call('disk-stop', { device: 'd1' })).toMatchObject({ changed: false });
  const status = await problems();
  await followAdvice('start-disk', status, shell);
  expect(await machine.call('disk-start', { device: 'd1' })).toMatchObject({ changed: false });
  await followAdvice('replace-disk', status, shell, onEmptyDisk());
  await untilHealthy();
});

test('an outdated disk that comes back is emptied and used again', async () => {
  const folder = fs.realpathSync(machine.folder.path('devices', 'd1'));
  await machine.call('disk-replace', { device: 'd1', path: emptyDisk() });
  await untilHealthy();
  await machine.call('disk-stop', { device: 'd1' });
  fs.unlinkSync(machine.folder.path('devices', 'd1'));
  fs.symlinkSync(folder, machine.folder.path('devices', 'd1'));
  await expect(machine.call('disk-start', { device: 'd1' })).rejects.toThrow(Failure);
  const status = await problems();
  for (const name of fs.readdirSync(folder)) fs.rmSync(join(folder, name), { recursive: true });
  await followAdvice('replace-outdated-disk', status, shell);
  await untilHealthy();
});

test('two replaced disks are refilled from the last replica', async () => {
  await machine.call('disk-stop', { device: 'd2' });
  for (const device of ['d1', 'd2'])
    await machine.call('disk-replace', { device, path: emptyDisk(), force: true });
  await followAdvice('accept-disk-loss', await problems(), shell);
  await untilHealthy();
});

test('a ring change that is paused fails the waiting command, and is resumed', async () => {
  await machine.call('disk-stop', { device: 'd3' });
  const waiting = pileus(['ring', 'apply', '--weight', 'd1=1', '--wait', '--data', cloud.data]);
  await until(() => machine.call('ring-pause'));
  const { code, stderr } = await waiting;
  expect(code).toBe(6);
  await machine.call('disk-start', { device: 'd3' });
  await followAdvice('resume-ring-change', stderr, shell);
  await untilHealthy();
});

test('after a dead and a replaced disk during a ring change, recover serves at once', async () => {
  await machine.call('disk-stop', { device: 'd2' });
  await machine.call('ring-apply', { weights: { d1: 100 }, remove: [] });
  await machine.call('disk-replace', { device: 'd3', path: emptyDisk(), force: true });
  const removal = machine.call('ring-apply', { weights: {}, remove: ['d2'] });
  expect(await refusal(removal)).toContain('pileus recover --accept-loss');
  expect(await refusal(machine.call('failover-recover'))).toContain('Nothing was changed');
  // The disk is given up only when it has failed to start.
  expect(await problems()).toContain('bring back d2');
  expect(await problems()).not.toContain('--accept-loss');
  fs.rmSync(fs.realpathSync(machine.folder.path('devices', 'd2')), { recursive: true });
  await expect(machine.call('disk-start', { device: 'd2' })).rejects.toThrow(Failure);
  const report = await followAdvice('recover', await problems(), shell);
  expect(report).toContain('had not reached the last replica');
  await expectObjects();
  await untilHealthy();
  expect(await machine.call('failover-recover', { acceptLoss: true })).toMatchObject({
    changed: false,
  });
  await followAdvice('add-disk', report, shell, onEmptyDisk());
  const { devices } = await machine.call('status');
  expect(devices.map(({ name, weight }) => [name, Math.round(weight / 10)])).toEqual(
    // Three disks suffice, so the last device in the data folder is retired.
    ['d1', 'd3', 'd5'].map((name) => [name, 10]),
  );
});

test('the disk with the only replica is drained instead of being replaced', async () => {
  await machine.call('ring-apply', { weights: {}, remove: [], replicas: 1 });
  await untilHealthy();
  const replacement = machine.call('disk-replace', { device: 'd1', path: emptyDisk() });
  await followAdvice('drain-disk', await refusal(replacement), shell);
  await machine.call('disk-stop', { device: 'd1' });
  await expectObjects();
});
