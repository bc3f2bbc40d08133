/** Disks of simulated machines: loop-mounted images that can fill up or fail separately. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { loopDevicesOn } from '#common/system/loop-devices';
import { tryToolSync } from '#common/system/tools';
import { isMounted, listMounts } from '#membership/folder/mounts';

const mebibyte = 1024 * 1024;
const unmountMsMax = 10_000;
/** The kernel flushes the last writes before it releases the loop device. */
const heldMsMax = 60_000;

export interface DiskImage {
  readonly file: string;
  /** The mount point, which is a device folder. */
  readonly mountPoint: string;
}

/** Makes the mounts shared, so that an unmount reaches every mount namespace. */
export function shareMounts(folder: string): void {
  if (isMounted(folder)) return;
  run('mount', '--bind', folder, folder);
  run('mount', '--make-shared', folder);
}

export async function unshareMounts(folder: string): Promise<void> {
  if (isMounted(folder)) await unmount(folder);
}

/** Creates a new sparse file, so that late writes to a replaced disk cannot reach it. */
export function createDiskImage({ file, mountPoint }: DiskImage, mebibytes: number): void {
  fs.mkdirSync(mountPoint, { recursive: true, mode: 0o700 });
  fs.rmSync(file, { force: true });
  fs.closeSync(fs.openSync(file, 'wx', 0o600));
  fs.truncateSync(file, mebibytes * mebibyte);
  // No blocks are reserved for root, so the disk can really fill up.
  run('mkfs.ext4', '-q', '-m', '0', file);
}

/** Checks and mounts, as at boot. The file system becomes read-only after an error. */
export function mountDisk({ file, mountPoint }: DiskImage): void {
  if (isMounted(mountPoint)) return;
  const checked = tryToolSync(['e2fsck', '-p', file], { timeoutMs: Infinity });
  // Status 1 means that errors were corrected.
  if (checked.status === undefined || checked.status > 1)
    throw new Failure('corrupt', 'disk-damaged', `${file}: ${checked.stdout}`);
  run('mount', '-o', 'loop,errors=remount-ro', file, mountPoint);
}

/**
 * Waits until the kernel releases the image. That can be later than `umount` returns: the mount
 * namespace of a process that has just exited may still write to the file system.
 */
export async function unmountDisk({ file, mountPoint }: DiskImage): Promise<void> {
  if (isMounted(mountPoint)) {
    await unmount(mountPoint);
    detachCopies(mountPoint);
  }
  const polling = { clock: systemClock, everyMs: 20, limitMs: heldMsMax };
  if (await pollUntil(polling, () => !isHeld(file))) return;
  const message = `The disk image ${file} is still mounted. Stop the processes that use it, then retry`;
  throw new Failure('busy', 'disk-held', message);
}

/**
 * Every mount namespace that began since the mount has a copy of the mount, which keeps the file
 * system and its caches alive. Removing the mount point detaches these copies
 * (mount_namespaces(7)).
 */
function detachCopies(mountPoint: string): void {
  if (fs.readdirSync(mountPoint).length > 0) return;
  const { mode } = fs.statSync(mountPoint);
  fs.rmdirSync(mountPoint);
  fs.mkdirSync(mountPoint, { mode });
}

function isHeld(file: string): boolean {
  if (!fs.existsSync(file)) return false;
  const path = fs.realpathSync(file);
  return loopDevicesOn((backingFile) => backingFile === path).length > 0;
}

/** Retries, because a process that has just exited may still hold files. */
async function unmount(mountPoint: string): Promise<void> {
  const polling = { clock: systemClock, everyMs: 100, limitMs: unmountMsMax };
  const isUnmounted = () =>
    tryToolSync(['umount', mountPoint], { timeoutMs: Infinity }).status === 0;
  if (!(await pollUntil(polling, isUnmounted))) run('umount', mountPoint);
}

/** The kernel's name of the block device, such as `loop3`. */
export function kernelNameOf({ mountPoint }: DiskImage): string {
  const source = listMounts().find((one) => one.mountPoint === mountPoint)?.source ?? '';
  if (source.startsWith('/dev/')) return source.slice('/dev/'.length);
  throw new Failure(
    'missing',
    'not-mounted',
    `Nothing is mounted on ${mountPoint}. Create the cluster with a disk for each device`,
  );
}

export const diskOf = (folder: string, machine: string, device: string): DiskImage => ({
  file: join(folder, `${machine}-${device}.disk`),
  mountPoint: join(folder, machine, 'devices', device),
});

function run(...command: string[]): void {
  const { failure } = tryToolSync(command, { timeoutMs: Infinity });
  if (failure) throw new Failure('denied', 'no-disks', `${command.join(' ')}: ${failure.message}`);
}
