/** A single machine loses its data folder, and returns from its disks. The tests run in order. */
// @slow

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { bytesOf, md5, mib } from '../end-to-end/test-data.ts';
import { run, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import type { S3Keys } from '../support/s3-client.ts';

const body = bytesOf(mib);
const encrypted = { 'x-amz-server-side-encryption': 'AES256' };
let cloud: TestCloud;
let machine: LoopbackMember;

const near = (name: string) => join(cloud.data, '..', name);
const disks = () => ['a', 'b', 'c'].map(near);
const withKey = () => ['--master-key', near('master-key')];

beforeAll(async () => {
  const settings = JSON.stringify({
    cloud: { replicas: 3, partPower: 4, devices: 3 },
    replicator: { settleMs: 50 },
    gateway: { idleCloseMs: 600_000 },
  });
  cloud = await TestCloud.start('lost-system-disk', settings, ['--only', 'storage']);
  machine = new LoopbackMember(cloud);
  for (const disk of disks()) fs.mkdirSync(disk);
});

afterAll(async () => {
  await machine.kill();
  await cloud.remove();
});

async function loseFolder(): Promise<void> {
  await machine.kill();
  fs.rmSync(machine.folder.root, { recursive: true });
}

function up(options: readonly string[], paths = disks()): Promise<string> {
  const devices = paths.flatMap((path) => ['--device', path]);
  const place = ['--only', 'storage', '--port-base', `${machine.portBase}`];
  return machine.pileus('up', ...place, ...devices, ...options);
}

async function isIntact(keys: S3Keys, path: string): Promise<boolean> {
  return (await machine.s3(keys, { method: 'GET', path })).body.equals(body);
}

async function expectVolume(volume: string): Promise<void> {
  const { uri } = await machine.call('volume-export', { volume });
  await withNbd(uri, async (disk) => expect(md5(await disk.read(0, mib))).toBe(md5(body)));
}

test('a machine that gets disks advises to export the key, and stores no secret on them', async () => {
  const { s3, admin } = cloud.info;
  await machine.s3(s3, { method: 'PUT', path: '/papers' });
  await machine.s3(s3, { method: 'PUT', path: '/papers/plain', body });
  await machine.s3(s3, { method: 'PUT', path: '/papers/secret', body, headers: encrypted });
  await machine.pileus('bucket', 'create', 'of-team', '--project', 'team');
  expect(await machine.pileus('disk', 'add', ...disks(), '--wait')).toContain('master-key export');
  const key = (await machine.pileus('master-key', 'export')).trim();
  fs.writeFileSync(near('master-key'), key);
  await until(async () => {
    const { diskLoss } = await machine.call('status');
    expect(diskLoss?.dataFolderCopy).toEqual({ isKeyExported: true });
  });
  for (const [volume, durability] of Object.entries({ db: 'replicated', scratch: 'local' })) {
    await machine.pileus('volume', 'create', volume, '--size', '16MiB', '--durability', durability);
    await withNbd((await machine.call('volume-export', { volume })).uri, async (disk) => {
      await disk.write(0, body);
      await disk.flush();
    });
  }
  const secrets = [key, admin.password, s3.secret_key, 'PRIVATE KEY'].flatMap((one) => ['-e', one]);
  expect((await run('grep', ['-rlF', ...secrets, ...disks()])).stdout).toBe('');
});

test('disks that have data are refused for a first start, and for another key', async () => {
  await loseFolder();
  await expect(up([])).rejects.toThrow('repeat this command with `--master-key FILE`');
  fs.writeFileSync(near('wrong'), '07'.repeat(24));
  await expect(up(['--master-key', near('wrong')])).rejects.toThrow('does not decrypt the disks');
});

test('without the key, a new administrator reads and writes what is not encrypted', async () => {
  expect(await up(['--without-master-key', '--host', '127.0.0.1'])).not.toContain(' join ');
  const { s3 } = await machine.call('info');
  expect(await isIntact(cloud.info.s3, '/papers/plain')).toBe(false);
  expect(await isIntact(s3, '/papers/plain')).toBe(true);
  expect(await isIntact(s3, '/papers/secret')).toBe(false);
  expect(await machine.pileus('bucket', 'list')).toMatch(/of-team +team/);
  await expectVolume('db');
  await machine.s3(s3, { method: 'PUT', path: '/papers/meanwhile', body });
  await machine.s3(s3, { method: 'PUT', path: '/papers/new-key', body, headers: encrypted });
  expect(await isIntact(s3, '/papers/new-key')).toBe(true);
});

test('a volume that was created as local has its flushed writes too', async () => {
  await expectVolume('scratch');
  expect((await machine.call('verify', { name: 'scratch' })).findings).toEqual([]);
});

test('the key still brings everything back, also without one data disk', async () => {
  await loseFolder();
  await up(withKey(), disks().slice(1));
  for (const name of ['plain', 'secret', 'meanwhile'])
    expect([name, await isIntact(cloud.info.s3, `/papers/${name}`)]).toEqual([name, true]);
  expect((await machine.call('info')).admin).toEqual(cloud.info.admin);
  await expectVolume('db');
});

test('an empty disk replaces one that was lost together with the data folder', async () => {
  await loseFolder();
  fs.rmSync(near('a'), { recursive: true });
  fs.mkdirSync(near('a'));
  await up(withKey());
  expect(await isIntact(cloud.info.s3, '/papers/secret')).toBe(true);
  // Its master key was never exported, and went with the data folder.
  expect((await machine.call('verify', {})).findings).toMatchObject([
    { key: 'new-key', lacks: 'key' },
  ]);
  await machine.s3(cloud.info.s3, {
    method: 'PUT',
    path: '/papers/new-key',
    body,
    headers: encrypted,
  });
  expect(await isIntact(cloud.info.s3, '/papers/new-key')).toBe(true);
  await until(async () => expect(await machine.call('status')).toMatchObject({ healthy: true }));
  expect(fs.readlinkSync(machine.folder.path('devices', 'd4'))).toBe(near('a'));
});
