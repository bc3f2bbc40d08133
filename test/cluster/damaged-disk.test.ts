/** One of four devices is on a file system of its own, whose errors must stay with that device. */
// @needs root e2fsprogs
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { unmountDisk } from '../../cli/testbed/disks.ts';
import { run, runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { mountImage } from '../support/faulty-disk.ts';
import { cloudStatus, simulated } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';

const folder = scratchFolder('damaged-disk');
const disk = join(folder, 'disk');
let cloud: TestCloud;

beforeAll(async () => {
  await mountImage(disk);
  const devices = ['a', 'b', 'c', 'disk/d4'].map((name) => join(folder, name));
  for (const path of devices) fs.mkdirSync(path);
  const settings = JSON.stringify(simulated({ cloud: { replicas: 3, workers: 1 } }));
  const args = ['--only', 'storage', ...devices.flatMap((path) => ['--device', path])];
  cloud = await TestCloud.start('damaged-disk', settings, args);
});

afterAll(async () => {
  await cloud?.remove();
  await run('umount', ['--lazy', disk]);
  fs.rmSync(folder, { recursive: true });
});

test('the crash of an index process is logged with its folder, and blames no device', async () => {
  const plane = cloud.pidOf('data-plane');
  const children = fs.readFileSync(`/proc/${plane}/task/${plane}/children`, 'utf8').trim();
  for (const pid of children.split(' '))
    if (fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('index-main'))
      process.kill(Number(pid), 'SIGKILL');
  const lines = () => fs.readFileSync(join(cloud.data, 'log', 'pileus.log'), 'utf8').split('\n');
  const findLine = () => lines().find((line) => line.includes('index process of a disk ended'));
  const line = JSON.parse((await until(findLine, Boolean)) ?? '');
  expect(line.folder).toContain('d4');
  expect(line).not.toHaveProperty('device');
});

test('a machine starts and serves with a device whose inode is damaged', async () => {
  await cloud.down();
  await unmountDisk({ file: `${disk}.img`, mountPoint: disk });
  await runOk('debugfs', ['-w', '-R', 'clri /d4', `${disk}.img`]);
  await runOk('mount', ['-o', 'loop', `${disk}.img`, disk]);
  // Without `--json`, so that the notes for people are computed too.
  await cloud.pileus(['up']);
  const { devices, problems } = await cloudStatus(cloud);
  expect(devices.map(({ condition }) => condition)).toEqual(['ok', 'ok', 'ok', 'failed']);
  expect(problems.join('\n')).toContain('EUCLEAN');
  cloud.info = await cloud.restart();
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  expect((await s3.send({ method: 'PUT', path: '/box' })).status).toBe(200);
  expect((await s3.send({ method: 'PUT', path: '/box/key', body: 'x' })).status).toBe(200);
  s3.close();
});
