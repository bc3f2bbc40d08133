/**
 * Disks of made-up machines: files with a file system of their own, mounted on the folders of devices. One can be full, turn read-only or be taken out
 * without its neighbours or this machine noticing.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { tryToolSync } from '#common/system/tools';
import { isMounted, mountsOf } from '#membership/folder/mounts';

const mebibyte = 1024 * 1024;
const unmountMsMax = 10_000;
/** What was written last is brought to the disk before the kernel lets go of it. */
const heldMsMax = 60_000;

export interface Disk {
  /** The file that plays the disk. */
  readonly file: string;
  /** Where it is mounted: a device's folder. */
  readonly place: string;
}

/** Each process of a machine sees mounts as they were when it began, unless they are shared from here: then what is unmounted is so for all. */
export function shareMounts(folder: string): void {
  if (isMounted(folder)) return;
  run('mount', '--bind', folder, folder);
  run('mount', '--make-shared', folder);
}

export async function unshareMounts(folder: string): Promise<void> {
  if (isMounted(folder)) await unmount(folder);
}

/** Sparse: it takes only the space that is written. In the place of another it is another file: what the kernel still writes to the old one stays there. */
export function makeDisk({ file, place }: Disk, mebibytes: number): void {
  fs.mkdirSync(place, { recursive: true, mode: 0o700 });
  fs.rmSync(file, { force: true });
  fs.closeSync(fs.openSync(file, 'wx', 0o600));
  fs.truncateSync(file, mebibytes * mebibyte);
  // Nothing is kept back for root: a full disk is full.
  run('mkfs.ext4', '-q', '-m', '0', file);
}

/** As a machine does when it starts: checked, then mounted. A disk that reports an error turns read-only. */
export function mountDisk({ file, place }: Disk): void {
  if (isMounted(place)) return;
  const checked = tryToolSync(['e2fsck', '-p', file], { timeoutMs: Infinity });
  // 1: errors were there and are corrected.
  if (checked.status === undefined || checked.status > 1)
    throw new Failure('corrupt', 'disk-damaged', `${file}: ${checked.stdout}`);
  run('mount', '-o', 'loop,errors=remount-ro', file, place);
}

/**
 * Resolves when the kernel has let go of the disk. That may be later than `umount` says: the namespace of a process that has just ended has mounts of its
 * own, and as long as one is there the file system is written to.
 */
export async function unmountDisk({ file, place }: Disk): Promise<void> {
  if (isMounted(place)) await unmount(place);
  const polling = { clock: systemClock, everyMs: 20, limitMs: heldMsMax };
  if (await pollUntil(polling, () => !isHeld(file))) return;
  const message = `The disk image ${file} is still mounted. Stop the processes that use it, then retry`;
  throw new Failure('busy', 'disk-held', message);
}

/** Whether a loop device stands on it. */
function isHeld(file: string): boolean {
  if (!fs.existsSync(file)) return false;
  const path = fs.realpathSync(file);
  const devices = fs.readdirSync('/sys/block').filter((name) => name.startsWith('loop'));
  return devices.some((name) => {
    try {
      return fs.readFileSync(`/sys/block/${name}/loop/backing_file`, 'utf8').trimEnd() === path;
    } catch (error) {
      // It stands on nothing, or has just been let go.
      if (isNotThere(error)) return false;
      throw error;
    }
  });
}

const isNotThere = (error: unknown): boolean =>
  ['ENOENT', 'ENXIO', 'ENODEV'].includes(String((error as NodeJS.ErrnoException).code));

/** A process that has just ended may hold its files for a moment yet. */
async function unmount(mountPoint: string): Promise<void> {
  const polling = { clock: systemClock, everyMs: 100, limitMs: unmountMsMax };
  const isUnmounted = () =>
    tryToolSync(['umount', mountPoint], { timeoutMs: Infinity }).status === 0;
  if (!(await pollUntil(polling, isUnmounted))) run('umount', mountPoint);
}

/** What the disk is to the kernel: `loop3`. */
export function kernelNameOf({ place }: Disk): string {
  const source = mountsOf().find(([, at]) => at === place)?.[0] ?? '';
  if (source.startsWith('/dev/')) return source.slice('/dev/'.length);
  throw new Failure(
    'missing',
    'not-mounted',
    `Nothing is mounted on ${place}. Create the cluster with a disk for each device`,
  );
}

export const diskOf = (folder: string, machine: string, device: string): Disk => ({
  file: join(folder, `${machine}-${device}.disk`),
  place: join(folder, machine, 'devices', device),
});

function run(...command: string[]): void {
  const { failure } = tryToolSync(command, { timeoutMs: Infinity });
  if (failure) throw new Failure('denied', 'no-disks', `${command.join(' ')}: ${failure.message}`);
}
