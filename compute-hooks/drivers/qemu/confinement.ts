/**
 * What a guest's process has of this machine. It runs as a user of its own, without any privilege and without a way to another, in this folder:
 *
 *   ID/           the program's: the process may name what is in it, and change nothing
 *   ID/run/       the process's own: the sockets that it makes
 *
 * What lies elsewhere is handed over open: the end of its console log, and the folder with the sockets of disks, to which no path leads it.
 *
 * Invariant: nothing in `run/` is believed. A process that was taken over may put there what it likes, so it is connected to only what is a socket of
 * its own user, looked at and connected to by one and the same handle.
 */

import * as fs from 'node:fs';
import type { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { Failure, type Net } from '#common';
import { startDaemon } from '#common/system/daemon';
import { ensureTunAccess } from '#common/system/tun-device';
import type { GuestDisk } from '../driver.ts';
import { guestUser } from '../guest-user.ts';
import { files } from './arguments.ts';

const isRoot = (): boolean => process.getuid?.() === 0;

/** Linux's O_PATH, which Node has no name for: a handle on what is there, which opens nothing. */
const pathOnly = 0o10_000_000;
/** A guest's process is told nothing of the surroundings this program was started in. */
const environment = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' };

export function prepareFolder(folder: string, guestId: string): void {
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

/** A file that the guest's process may read, and nobody else. */
export function writeForGuest(path: string, content: string | Buffer, guestId: string): void {
  fs.rmSync(path, { force: true });
  fs.writeFileSync(path, content, { mode: 0o640 });
  if (isRoot()) fs.chownSync(path, 0, guestUser(guestId));
}

export interface Launch {
  readonly guestId: string;
  readonly folder: string;
  /** What the command must begin with, as root. */
  readonly enter: readonly string[];
  readonly command: readonly string[];
  readonly disks: readonly GuestDisk[];
  readonly accelerator: 'kvm' | 'tcg';
}

export function launch({ guestId, folder, enter, command, disks, accelerator }: Launch) {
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
      // In the order of `handed`.
      stdio: ['ignore', output, output, console, sockets],
    });
  } finally {
    for (const file of [output, console, sockets]) fs.closeSync(file);
  }
}

function dropping(user: number, accelerator: Launch['accelerator']): string[] {
  const groups =
    accelerator === 'kvm' ? `--groups=${fs.statSync('/dev/kvm').gid}` : '--clear-groups';
  return [
    ...['setpriv', `--reuid=${user}`, `--regid=${user}`, groups, '--no-new-privs'],
    ...['--inh-caps=-all', '--bounding-set=-all', '--'],
  ];
}

/** Connects to a socket that the guest's process made. */
export async function connectToGuest(path: string, net: Net): Promise<Socket> {
  const handle = fs.openSync(path, pathOnly | fs.constants.O_NOFOLLOW);
  try {
    const stats = fs.fstatSync(handle);
    if (!stats.isSocket() || stats.uid !== fs.statSync(dirname(path)).uid)
      throw new Failure(
        'denied',
        'not-the-guests',
        "A socket of the server's QEMU process has the wrong type or owner. Hard reboot the server",
      );
    const socket = net.connect({ path: `/proc/self/fd/${handle}` });
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
    });
    return socket;
  } finally {
    fs.closeSync(handle);
  }
}

/** Lets the guest's process connect to a socket of this program's in the guest's folder. */
export function letGuestIn(path: string, guestId: string): void {
  if (!isRoot()) return;
  fs.chownSync(path, 0, guestUser(guestId));
  fs.chmodSync(path, 0o660);
}
