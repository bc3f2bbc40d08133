/** `pileus disk` with several workers, on one machine and on members. The tests run in order. */
// @covers membership/disks cli/commands/disks

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isFailure } from '#common';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { pileus, type TestCloud } from '../../support/cloud.ts';
import { startStorage } from '../../support/light-clouds.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

let cloud: TestCloud;
let first: LoopbackMember;
const others: LoopbackMember[] = [];
const bodies = new Map<string, Buffer>();
const sizes = [10, 40_000, 300_000, 1_300_000];

beforeAll(async () => {
  cloud = await startStorage('disk-commands', {
    cloud: { replicas: 3, devices: 3, partPower: 4, memberTimeoutMs: 60_000 },
    replicator: { settleMs: 50 },
  });
  first = new LoopbackMember(cloud);
  await first.s3(cloud.info.s3, { method: 'PUT', path: '/kept' });
  await write(first);
});

afterAll(async () => {
  await Promise.all([first, ...others].map((member) => member.kill()));
  await cloud.remove();
});

/** Each request has its own connection, so all workers take part. */
async function write(member: LoopbackMember): Promise<void> {
  for (let at = 0; at < 12; at++) {
    const path = `/kept/${bodies.size}`;
    const body = noise(sizes[at % sizes.length] ?? 0, path);
    expect((await member.s3(cloud.info.s3, { method: 'PUT', path, body })).status).toBe(200);
    bodies.set(path, body);
  }
}

async function expectAllThere(member: LoopbackMember): Promise<void> {
  for (const [path, body] of bodies) {
    const answer = await member.s3(cloud.info.s3, { method: 'GET', path });
    expect([path, answer.status, answer.body.equals(body)]).toEqual([path, 200, true]);
  }
}

const emptyDisk = () => fs.mkdtempSync(join(cloud.data, '..', 'disk-'));

const untilHealthy = (member: LoopbackMember) =>
  until(async () => expect((await member.call('status')).problems).toEqual([]));

test('a disk is replaced online, and its replacement then forms a quorum', async () => {
  await expect(first.call('disk-replace', { device: 'd2' })).rejects.toThrow('holds a device');
  const disk = emptyDisk();
  expect(await first.pileus('disk', 'replace', 'd2', disk, '--wait')).toContain('d2 is refilled');
  expect(fs.realpathSync(first.folder.path('devices', 'd2'))).toBe(fs.realpathSync(disk));
  await first.call('disk-stop', { device: 'd1' });
  await expectAllThere(first);
  await write(first);
  expect((await first.call('status')).problems).toEqual([
    expect.stringMatching(/^device d1 was stopped.*pileus disk start d1/),
  ]);
});

test('while a device is stopped, no other is stopped or replaced, and no loss is accepted', async () => {
  const path = emptyDisk();
  await expect(first.call('disk-stop', { device: 'd2' })).rejects.toThrow('no quorum');
  await expect(first.call('disk-replace', { device: 'd2', path })).rejects.toThrow('Bring back d1');
  await expect(
    first.call('disk-accept-loss', { devices: ['d1'], confirmed: true }),
  ).rejects.toThrow('may still come back');
});

test('a stopped device starts on its own disk, and not on an empty mount point', async () => {
  const folder = first.folder.path('devices', 'd1');
  fs.renameSync(folder, `${folder}.unmounted`);
  fs.mkdirSync(folder);
  await expect(first.call('disk-start', { device: 'd1' })).rejects.toThrow('does not hold');
  fs.renameSync(`${folder}.unmounted`, folder);
  await first.call('disk-start', { device: 'd1' });
  await untilHealthy(first);
});

test('after two of three disks are lost, the confirmed command continues with the third', async () => {
  await first.call('disk-stop', { device: 'd2' });
  for (const device of ['d1', 'd2'])
    await first.call('disk-replace', { device, path: emptyDisk(), force: true });
  const { problems, lostDevices } = await first.call('status');
  expect(lostDevices).toEqual(['d1', 'd2']);
  expect(problems[0]).toContain('pileus disk accept-loss d1 d2');
  const unconfirmed = await pileus(['disk', 'accept-loss', 'd1', 'd2', '--data', cloud.data]);
  expect(unconfirmed).toMatchObject({ code: 6, stdout: expect.stringContaining('16 of 16') });
  expect((await first.call('status')).lostDevices).toEqual(['d1', 'd2']);
  await first.pileus('disk', 'accept-loss', 'd1', 'd2', '--yes');
  // The surviving data was copied before the command returned.
  await first.call('disk-stop', { device: 'd3' });
  await expectAllThere(first);
  await write(first);
  await first.call('disk-start', { device: 'd3' });
  await untilHealthy(first);
});

async function deviceOf(member: LoopbackMember): Promise<string> {
  const { name } = await member.call('join-progress');
  const { devices } = await member.call('status');
  return devices.find(({ node, weight }) => node === name && weight > 0)?.name ?? '';
}

/** While a busy member answers late, its devices count as away, and the call is refused. */
const stopOnceSpared = (member: LoopbackMember, device: string) =>
  until(
    () =>
      member.call('disk-stop', { device }).catch((error: unknown) => {
        if (!isFailure(error) || error.code !== 'device-needed') throw error;
      }),
    (stopped) => stopped !== undefined,
  );

test('members replace their own disks, and any of them accepts a loss', async () => {
  const { token } = await first.call('member-invite');
  const [second, third] = [await first.sibling('b'), await first.sibling('c')];
  others.push(second, third);
  await Promise.all(others.map((member) => member.join(token, '--device', emptyDisk())));
  await untilHealthy(first);
  const devices = [await deviceOf(second), await deviceOf(third)];
  const [device = ''] = devices;
  await expect(first.call('disk-stop', { device })).rejects.toThrow('Run the command there');
  await stopOnceSpared(second, device);
  const { devices: lines } = await third.call('status');
  expect(lines.find(({ name }) => name === device)?.condition).toBe('stopped');
  await third.call('disk-replace', { device: devices[1], path: emptyDisk(), force: true });
  await second.call('disk-replace', { device, path: emptyDisk(), force: true });
  await second.call('disk-accept-loss', { devices, confirmed: true });
  await untilHealthy(third);
  await expectAllThere(third);
  await write(second);
});

test("a member's dead disk leaves the ring without a replacement", async () => {
  const device = await deviceOf(first);
  await stopOnceSpared(first, device);
  await first.pileus('ring', 'apply', '--remove', device, '--wait');
  await untilHealthy(first);
  expect((await first.call('status')).devices.map(({ name }) => name)).not.toContain(device);
  await expectAllThere(first);
});

test("a member's new disk takes over a ring change that waits", async () => {
  const [second = first, third = first] = others;
  const device = await deviceOf(third);
  await stopOnceSpared(third, device);
  await first.pileus('ring', 'apply', '--weight', `${await deviceOf(first)}=0.001`);
  await until(async () => (await first.call('ring-status')).waits_for.includes(device));
  const { disks } = await second.call('disk-add', { paths: [emptyDisk()], allowShared: true });
  await third.call('disk-start', { device });
  await until(async () => (await first.call('ring-status')).state === 'done');
  await untilHealthy(first);
  const { devices } = await first.call('status');
  expect(devices.find(({ name }) => name === disks[0]?.device)?.weight).toBeGreaterThan(0);
  await expectAllThere(second);
});
