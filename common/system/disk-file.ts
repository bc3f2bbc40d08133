/** The disk file of a running guest lacks its latest writes, or changes while it is read. */
import * as fs from 'node:fs';
import { Failure } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { openDescriptor } from './descriptor.ts';

/**
 * QEMU locks the byte 100 + N of an image while it has permission N, and permission 1 is the one to
 * write.
 */
const writeLockByte = 101;

/**
 * Fails if QEMU has the file open for writing. The function that it returns is for the end of the
 * reading, and also fails if the file has changed since.
 */
export function watchDiskFile(path: string): () => void {
  const stateOf = () => {
    const stats = fs.statSync(path, { bigint: true });
    if (isLockedForWriting(path, stats))
      throw inUse(path, 'is in use: QEMU has it open for writing');
    return `${stats.ino} ${stats.size} ${stats.mtimeNs}`;
  };
  const before = stateOf();
  return () => {
    if (stateOf() !== before) throw inUse(path, 'changed while it was read');
  };
}

const inUse = (path: string, what: string): Failure =>
  new Failure(
    'conflict',
    'source-changed',
    `The file ${path} ${what}, so a copy would lack data. Shut its guest down, or stop its other writer, and try again`,
  );

/** Node.js cannot ask for a lock, so this reads the kernel's list, which has only local locks. */
function isLockedForWriting(path: string, { dev, ino }: fs.BigIntStats): boolean {
  const locks = ifThere(() => fs.readFileSync('/proc/locks', 'utf8')) ?? '';
  const pattern = new RegExp(
    `^\\d+: +(?:OFDLCK|POSIX) .* (\\w+):(\\w+):${ino} (\\d+) (\\d+)$`,
    'gm',
  );
  return [...locks.matchAll(pattern)].some(([, major = '', minor = '', first, last]) => {
    if (Number(first) > writeLockByte || Number(last) < writeLockByte) return false;
    const device = `${Number.parseInt(major, 16)}:${Number.parseInt(minor, 16)}`;
    return device === numbersOf(dev) || device === mountedDeviceOf(path);
  });
}

const numbersOf = (dev: bigint): string =>
  `${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`;

/** On Btrfs and overlays, the list names the mount's device, which `stat` does not. */
function mountedDeviceOf(path: string): string | undefined {
  using file = openDescriptor(path, 'r');
  const id = /^mnt_id:\s*(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${file.fd}`, 'utf8'))?.[1];
  const mounts = fs.readFileSync('/proc/self/mountinfo', 'utf8');
  return new RegExp(`^${id} \\d+ (\\S+)`, 'm').exec(mounts)?.[1];
}
