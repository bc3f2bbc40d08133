/**
 * The sockets that guests' processes reach their disks by. Those are users of their own, to whom no path into the data folder leads: their
 * hypervisor hands them this folder open, and who has it may connect. What they get there, the secrets of their disks say.
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { DataFolder } from '#membership/folder/data-folder';

export function guestSockets(run: string): string {
  const folder = join(run, 'disks');
  fs.mkdirSync(folder, { recursive: true, mode: 0o711 });
  return folder;
}

/** By a hash: a name may be longer than what is left of a socket's path. */
export function hostSocketOf(folder: DataFolder, host: string): string {
  const hash = createHash('sha256').update(host).digest('hex').slice(0, 8);
  return join(guestSockets(folder.path('run')), `nbd-${hash}.sock`);
}

export const letGuestsIn = (socketPath: string): void => fs.chmodSync(socketPath, 0o666);
