/** XFS on a loop device, whose file answers as slowly as a hard disk. Needs root. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { isMounted } from '#membership/folder/mounts';
import { unmountDisk } from '../../cli/testbed/disks.ts';
import { runProgram } from '../processes.ts';
import { type DiskCounts, noCounts } from './disk-model.ts';

export interface ModelledDisk {
  readonly mountPoint: string;
  counts(): DiskCounts;
  /** Mounts it again, which empties the kernel's caches of it. */
  remount(): Promise<void>;
}

const sizeBytes = 200 * 2 ** 30;

export async function createModelledDisk(
  mountPoint: string,
  running: AsyncDisposableStack,
): Promise<ModelledDisk> {
  const [image, file, counts] = [`${mountPoint}.img`, `${mountPoint}.fuse`, `${mountPoint}.counts`];
  fs.mkdirSync(mountPoint);
  for (const path of [image, file]) fs.writeFileSync(path, '');
  fs.truncateSync(image, sizeBytes);
  await runProgram(['mkfs.xfs', '-q', image]);
  await startModel([image, file, counts], running);
  const loop = (await runProgram(['losetup', '--find', '--show', '--direct-io=on', file])).trim();
  running.defer(async () => void (await runProgram(['losetup', '--detach', loop])));
  // The flag would outlast the benchmark's use of this loop device.
  const rotational = `/sys/block/${basename(loop)}/queue/rotational`;
  running.adopt(fs.readFileSync(rotational), (before) => fs.writeFileSync(rotational, before));
  fs.writeFileSync(rotational, '1');
  const mount = async () => void (await runProgram(['mount', '-o', 'noatime', loop, mountPoint]));
  const unmount = () => unmountDisk({ file: image, mountPoint });
  running.defer(unmount);
  await mount();
  return { mountPoint, counts: () => readCounts(counts), remount: () => unmount().then(mount) };
}

async function startModel(
  paths: readonly [image: string, file: string, counts: string],
  running: AsyncDisposableStack,
): Promise<void> {
  const [, file] = paths;
  const main = [process.execPath, join(import.meta.dirname, 'disk-main.ts'), ...paths];
  // Detached, so that it survives Ctrl-C until its file system is unmounted.
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...main], {
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(child, 'exit');
  running.defer(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const polling = { clock: systemClock, everyMs: 50, limitMs: 120_000 };
  await pollUntil(polling, () => child.exitCode !== null || isMounted(file));
  if (!isMounted(file)) {
    const message = `The disk model could not mount ${file}. Check that /dev/fuse exists`;
    throw new Failure('missing', 'bench-fuse', message);
  }
  running.defer(async () => {
    child.kill('SIGKILL');
    await runProgram(['umount', '--lazy', '--no-canonicalize', file]);
  });
}

function readCounts(path: string): DiskCounts {
  const bytes = fs.readFileSync(path);
  const entries = Object.keys(noCounts).map((name, at) => [name, bytes.readDoubleLE(8 * at)]);
  return Object.fromEntries(entries);
}
