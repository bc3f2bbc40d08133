/** The machine's loop devices. Other programs attach and detach theirs at any time. */
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { Failure, systemCodeOf } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { loadKoffi } from './koffi.ts';

/** The device is unused, or was detached after its attribute had been looked up. */
const detachedCodes = ['ENOENT', 'ENXIO', 'ENODEV'];

/**
 * The paths of the devices whose backing file `isWanted` accepts. Neither the devices nor the files
 * are accessed.
 */
export function loopDevicesOn(isWanted: (backingFile: string) => boolean): string[] {
  return fs.readdirSync('/sys/block').flatMap((name) => {
    const file = attributeOf(name, 'backing_file');
    return file !== undefined && isWanted(file) ? [`/dev/${name}`] : [];
  });
}

/**
 * A device that was detached while in use ends with its last user, at any moment. Detaching it
 * again could fail, or hit the next device that gets its number.
 */
export const needsDetaching = (device: string): boolean =>
  attributeOf(basename(device), 'autoclear') === '0';

function attributeOf(name: string, attribute: string): string | undefined {
  try {
    return fs.readFileSync(`/sys/block/${name}/loop/${attribute}`, 'utf8').trimEnd();
  } catch (error) {
    if (detachedCodes.includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}

/** A number that no other attachment of any device has until the next boot. Needs Linux 5.15. */
export function attachmentOf(device: string): string | undefined {
  const folder = `/sys/block/${basename(device)}`;
  if (!fs.existsSync(`${folder}/loop`)) return undefined;
  return ifThere(() => fs.readFileSync(`${folder}/diskseq`, 'utf8').trim());
}

/** `struct loop_info64` and its requests, from linux/loop.h. */
const status = { bytes: 232, sizeLimitAt: 32, set: 0x4c04, get: 0x4c05 } as const;

/** Changes the size limit of a device in use, which `losetup` cannot. It waits for pending I/O. */
export async function limitLoopDevice(path: string, sizeBytes: number): Promise<void> {
  const ioctl = loadKoffi().load(null).func('int ioctl(int, unsigned long, void *)');
  const call = promisify(ioctl.async) as (...values: unknown[]) => Promise<number>;
  const info = Buffer.alloc(status.bytes);
  await using device = await fs.promises.open(path, 'r');
  if (ioctl(device.fd, status.get, info) === 0) {
    info.writeBigUInt64LE(BigInt(sizeBytes), status.sizeLimitAt);
    if ((await call(device.fd, status.set, info)) === 0) return;
  }
  const message = `The kernel did not resize ${path}, which needs Linux 5.19 while it is in use. Unmount the volume and mount it again`;
  throw new Failure('conflict', 'mount-busy', message);
}
