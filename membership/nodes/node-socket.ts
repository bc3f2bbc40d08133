/**
 * The unix socket on which a storage node serves clients of its own machine. It is not encrypted.
 * Only the process's user can open it, and both ends prove that they have the cluster's salt.
 */
import { hkdfSync } from 'node:crypto';
import type { LocalNodeSocket } from '#wire';

/** In the process's `run` folder. */
export const nodeSocketName = 'wire.sock';

// The system takes 107 bytes; a longer path is left out, and TCP is used.
const pathBytesMax = 104;
const secretBytes = 32;

export function fitsSocket(path: string): boolean {
  return Buffer.byteLength(path) <= pathBytesMax;
}

export function localSocketAt(path: string, salt: Buffer): LocalNodeSocket {
  const secret = hkdfSync('sha256', salt, '', 'pileus node socket', secretBytes);
  return { address: { path }, tls: { secret: Buffer.from(secret) } };
}
