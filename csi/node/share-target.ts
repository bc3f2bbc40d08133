/** Mounts a share for a pod, with the kernel's NFS client. Nothing is staged. */
import { lookup } from 'node:dns/promises';
import * as fs from 'node:fs';
import { Failure } from '#common/failure';
import { runTool } from '#common/system/tools';
import { isReaderOnly, type Pairs } from '../protocol/requests.ts';
import { mountAt } from './mount-table.ts';
import { occupied } from './staging.ts';
import type { Target } from './targets.ts';

/** By the source in the mount table, which is a path for any device. */
export const isShareMount = (path: string): boolean =>
  mountAt(path)?.device.includes(':/') === true;

export async function mountShare(context: Pairs, target: Target): Promise<void> {
  const { share } = context;
  const { path, capability } = target;
  const isReadOnly = target.isReadOnly || isReaderOnly(capability);
  const present = mountAt(path);
  if (present !== undefined) {
    if (!present.device.endsWith(`:/${share}`)) throw occupied(path);
    if (present.isReadOnly === isReadOnly) return;
    const message = `The share ${share} is already mounted on ${path}, with other access. Delete its pod`;
    throw new Failure('conflict', 'already-exists', message);
  }
  fs.mkdirSync(path, { recursive: true, mode: 0o750 });
  const flags = [...(capability.mount?.mountFlags ?? []), ...(isReadOnly ? ['ro'] : [])];
  await runTool([...(await mountCommandOf(context, flags)), path]);
}

/** It lacks the mount point. With the address, the kernel needs no helper program. */
export async function mountCommandOf({ share, host = '', port }: Pairs, flags: readonly string[]) {
  const { address, family } = await lookup(host);
  const options = [
    ...['vers=4.2', 'hard', 'nodev', 'nosuid', '_netdev', ...flags],
    ...[`addr=${address}`, `port=${port}`, `proto=${family === 6 ? 'tcp6' : 'tcp'}`],
  ];
  const source = `${family === 6 ? `[${address}]` : address}:/${share}`;
  return ['mount', '--internal-only', '-t', 'nfs4', '-o', options.join(), source];
}
