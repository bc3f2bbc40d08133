/** Disks of simulated machines that are still mounted in the namespace of an exiting process. */
// @needs root e2fsprogs

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { isMounted } from '#membership/folder/mounts';
import {
  createDiskImage,
  type DiskImage,
  diskOf,
  mountDisk,
  unmountDisk,
} from '../../cli/testbed/disks.ts';
import { scratchFolder } from '../support/cloud.ts';

const mebibytes = 32;
let folder: string;
let disk: DiskImage;
let holder: ChildProcess;

beforeEach(async () => {
  folder = scratchFolder('disks');
  disk = diskOf(folder, 'machine', 'd1');
  createDiskImage(disk, mebibytes);
  mountDisk(disk);
  // The process keeps a private copy of the mounts, and writes to the disk through it.
  const script = `cd ${disk.mountPoint} && echo ready && read line && head -c 8388608 /dev/urandom > late`;
  holder = spawn('unshare', ['--mount', '--propagation', 'private', 'sh', '-c', script]);
  if (holder.stdout !== null) await once(holder.stdout, 'data');
});

afterEach(async () => {
  holder.kill('SIGKILL');
  await unmountDisk(disk);
  fs.rmSync(folder, { recursive: true });
});

const letGo = async () => {
  holder.stdin?.write('\n');
  await once(holder, 'exit');
};

test('a disk is free only after the kernel has released it', async () => {
  let isFree = false;
  const freed = unmountDisk(disk).then(() => {
    isFree = true;
  });
  await until(() => !isMounted(disk.mountPoint));
  // Leaves time for an incorrect early return.
  await sleep(200);
  expect(isFree).toBe(false);
  await letGo();
  await freed;
  mountDisk(disk);
  expect(fs.statSync(join(disk.mountPoint, 'late')).size).toBe(8_388_608);
});

test('a namespace that has only copied the mount does not hold the disk', async () => {
  const bystander = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);
  onTestFinished(() => void bystander.kill());
  await once(bystander.stdout, 'data');
  const mounts = () => fs.readFileSync(`/proc/${bystander.pid}/mounts`, 'utf8');
  expect(mounts()).toContain(disk.mountPoint);
  await letGo();
  await unmountDisk(disk);
  expect(mounts()).not.toContain(disk.mountPoint);
});

test('late writes to a disk do not reach its replacement', async () => {
  spawnSync('umount', [disk.mountPoint]);
  createDiskImage(disk, mebibytes);
  await letGo();
  spawnSync('sync');
  const checked = spawnSync('e2fsck', ['-f', '-n', disk.file], { encoding: 'utf8' });
  expect(checked.stdout).not.toContain('Fix');
  expect(checked.status).toBe(0);
});
