/**
 * Confines a guest's QEMU process. It runs as its own user, with no privileges and no way to gain
 * any. It can open files in `ID/` by name, and write only to `ID/run/`, for its sockets, and to
 * its UEFI variables. The console log and the folder of disk sockets are inherited descriptors.
 *
 * Invariant: nothing in `run/` is trusted, since a compromised process controls it. Only a socket
 * of the guest's user is connected to, through the same handle that checked it.
 */

import * as fs from 'node:fs';
import type { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { Failure, type Net } from '#common';
import { startDaemon } from '#common/system/daemon';
import { openDescriptor } from '#common/system/descriptor';
import { ensureTunAccess } from '#common/system/tun-device';
import type { GuestDisk, GuestSpec } from '../driver.ts';
import { guestUser } from '../guest-user.ts';
import { files, uefiArguments } from './arguments.ts';
import { ensureUefiFiles } from './uefi.ts';

const isRoot = (): boolean => process.getuid?.() === 0;

/** O_PATH, which Node.js does not name: a handle that does not open the file. */
const pathOnly = 0o10_000_000;
/** QEMU inherits nothing of this process's environment. */
const environment = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' };

const socketPathBytesMax = 107;

export function prepareFolder(folder: string, guestId: string): void {
  if (Buffer.byteLength(join(folder, files.stream)) > socketPathBytesMax)
    throw new Failure(
      'invalid',
      'path-too-long',
      "The path of the data directory is too long for QEMU's Unix sockets. Move the directory to a shorter path",
    );
  fs.mkdirSync(folder, { recursive: true, mode: 0o710 });
  const own = join(folder, files.own);
  fs.rmSync(own, { recursive: true, force: true });
  fs.mkdirSync(own, { mode: 0o700 });
  if (!isRoot()) return;
  const user = guestUser(guestId);
  fs.chownSync(folder, 0, user);
  fs.chmodSync(folder, 0o710);
  fs.chownSync(own, user, user);
}

/** Writes a file that only root and the guest's process can read. */
export function writeForGuest(path: string, content: string | Buffer, guestId: string): void {
  fs.rmSync(path, { force: true });
  fs.writeFileSync(path, content, { mode: 0o640 });
  if (isRoot()) fs.chownSync(path, 0, guestUser(guestId));
}

/** Returns QEMU's arguments for the firmware, which are none for the BIOS. */
export function prepareUefi(spec: GuestSpec, folder: string): string[] {
  const uefi = ensureUefiFiles(spec, folder, 'q35');
  if (uefi === undefined) return [];
  grantGuestAccess(uefi.variables, spec.id);
  return uefiArguments(uefi);
}

export interface QemuLaunch {
  readonly guestId: string;
  readonly folder: string;
  /** The command prefix that enters the taps' namespace, as root. */
  readonly enter: readonly string[];
  readonly command: readonly string[];
  readonly disks: readonly GuestDisk[];
  readonly accelerator: 'kvm' | 'tcg';
}

export function launch({ guestId, folder, enter, command, disks, accelerator }: QemuLaunch) {
  if (enter.length > 0) ensureTunAccess();
  const output = fs.openSync(join(folder, files.said), 'w', 0o600);
  const console = fs.openSync(join(folder, files.console), 'a', 0o600);
  const sockets = fs.openSync(disks[0] === undefined ? folder : dirname(disks[0].socketPath), 'r');
  try {
    const dropped = isRoot() ? dropping(guestUser(guestId), accelerator) : [];
    return startDaemon([...enter, ...dropped, ...command], {
      pidFile: join(folder, files.pid),
      // The lease's watchdog reads it with a shell.
      isPidPlain: true,
      cwd: folder,
      env: environment,
      // In the order of `inheritedDescriptors`.
      stdio: ['ignore', output, output, console, sockets],
    });
  } finally {
    for (const file of [output, console, sockets]) fs.closeSync(file);
  }
}

function dropping(user: number, accelerator: QemuLaunch['accelerator']): string[] {
  const groups =
    accelerator === 'kvm' ? `--groups=${fs.statSync('/dev/kvm').gid}` : '--clear-groups';
  return [
    ...['setpriv', `--reuid=${user}`, `--regid=${user}`, groups, '--no-new-privs'],
    ...['--inh-caps=-all', '--bounding-set=-all', '--'],
  ];
}

export async function connectToGuest(path: string, net: Net): Promise<Socket> {
  using handle = openDescriptor(path, pathOnly | fs.constants.O_NOFOLLOW);
  const stats = fs.fstatSync(handle.fd);
  if (!stats.isSocket() || stats.uid !== fs.statSync(dirname(path)).uid)
    throw new Failure(
      'denied',
      'not-the-guests',
      "A socket of the server's QEMU process has the wrong type or owner. Hard reboot the server",
    );
  const socket = net.connect({ path: `/proc/self/fd/${handle.fd}` });
  await new Promise<void>((resolve, reject) => {
    socket.once('connect', resolve);
    socket.once('error', reject);
  });
  return socket;
}

/** Lets the guest's process write to one of our sockets or files in its folder. */
export function grantGuestAccess(path: string, guestId: string): void {
  if (!isRoot()) return;
  fs.chownSync(path, 0, guestUser(guestId));
  fs.chmodSync(path, 0o660);
}
