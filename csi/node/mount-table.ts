/** The kernel's mount table. A look at a mounted folder itself could wait for the cloud. */
import * as fs from 'node:fs';
import { basename, dirname, isAbsolute, join, normalize } from 'node:path';
import { ifThere } from '#common';
import { waiting } from '#common/mounts/export-device';
import { runTool } from '#common/system/tools';
import { badRequest, required } from '../protocol/requests.ts';

export interface Mount {
  readonly path: string;
  /** The device of the file system, or the device file that is bound here. */
  readonly device: string;
  readonly isRaw: boolean;
  readonly isReadOnly: boolean;
  /** The other flags of this mount, such as `noexec`. */
  readonly flags: readonly string[];
}

const unescaped = (text: string) =>
  text.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number(`0o${octal}`)));

export function parseMounts(mountinfo: string): Mount[] {
  return mountinfo.split('\n').flatMap((line) => {
    const words = line.split(' ');
    const [, , , root = '', path, options = ''] = words;
    const [type, source = ''] = words.slice(words.indexOf('-') + 1);
    if (path === undefined) return [];
    const isRaw = /^(dev)?tmpfs$/.test(type ?? '') && /^\/loop\d+$/.test(root);
    const device = isRaw ? `/dev${root}` : source;
    const [access, ...flags] = options.split(',');
    return { path: unescaped(path), device, isRaw, isReadOnly: access === 'ro', flags };
  });
}

const mounts = () => parseMounts(fs.readFileSync('/proc/self/mountinfo', 'utf8'));

export const mountAt = (path: string) => mounts().findLast((one) => one.path === path);

export const mountsOf = (device: string | undefined) =>
  mounts().filter((one) => one.device === device);

export async function unmount(path: string): Promise<void> {
  while (mountAt(path) !== undefined) await runTool(['umount', '--no-canonicalize', path], waiting);
}

/** A request's path as the table has it. The kubelet's folder may be a symbolic link. */
export function pathIn(path: string, field: string): string {
  if (!isAbsolute(required(path, field))) throw badRequest(`${field} must be an absolute path`);
  return withRealParent(normalize(path));
}

/** The result stays the same when the missing folders are created. */
function withRealParent(path: string): string {
  const parent = dirname(path);
  return join(ifThere(() => fs.realpathSync(parent)) ?? withRealParent(parent), basename(path));
}
