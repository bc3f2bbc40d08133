/**
 * The NBD sockets of guests. Guests run as separate users without access to the data folder, so the
 * hypervisor passes them this folder as an open descriptor. Any holder of that descriptor can
 * connect; each disk's secret controls access to that disk.
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { DataFolder } from '#membership/folder/data-folder';

export function ensureGuestSocketFolder(run: string): string {
  const folder = join(run, 'disks');
  fs.mkdirSync(folder, { recursive: true, mode: 0o711 });
  return folder;
}

/** The name is hashed, because socket paths are limited in length. */
export function hostSocketOf(folder: DataFolder, host: string): string {
  const hash = createHash('sha256').update(host).digest('hex').slice(0, 8);
  return join(ensureGuestSocketFolder(folder.path('run')), `nbd-${hash}.sock`);
}

export const allowGuestAccess = (socketPath: string): void => fs.chmodSync(socketPath, 0o666);
