/**
 * The memory that this process may use. `process.constrainedMemory()` reads only the process's own
 * cgroup, but systemd slices and container schedulers put their limits on a parent.
 */
import * as fs from 'node:fs';
import { totalmem } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { systemCodeOf } from '../failure.ts';

/** Returns the text of a file of the kernel, or nothing if the kernel does not show it. */
type ReadFile = (path: string) => string;

/** The machine's memory, or the limit of the cgroups if that is less. */
export const usableMemoryBytes = (): number => findMemoryLimit() ?? totalmem();

/** The smallest limit on the way to the root cgroup, if it is below the machine's memory. */
export function findMemoryLimit(read: ReadFile = readIfShown): number | undefined {
  const limits = memoryCgroups(read).flatMap((folder) => [
    ...['memory.max', 'memory.high', 'memory.limit_in_bytes'].map((name) =>
      Number(read(join(folder, name))),
    ),
    // Version 1 also shows the limit of parents that are outside a container's view.
    Number(/^hierarchical_memory_limit (\d+)/m.exec(read(join(folder, 'memory.stat')))?.[1]),
  ]);
  const smallest = Math.min(...limits.filter((bytes) => bytes > 0));
  return smallest < totalmem() ? smallest : undefined;
}

/** The folders of this process's cgroup and of its parents, in each mount that has them. */
function memoryCgroups(read: ReadFile): string[] {
  const own = read('/proc/self/cgroup');
  const version1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(own)?.[1];
  const path = version1 ?? /^0::(.*)$/m.exec(own)?.[1];
  if (path === undefined) return [];
  const type = version1 === undefined ? / - cgroup2 / : / - cgroup \S+ \S*\bmemory\b/;
  const folders: string[] = [];
  for (const mount of read('/proc/self/mountinfo').split('\n')) {
    if (!type.test(mount)) continue;
    // A container's mount may begin at the container's own cgroup.
    const [, , , root = '', mountPoint = ''] = mount.split(' ').map(unescaped);
    let below = relative(root, path);
    for (; !/^(\.?$|\.\.(\/|$))/.test(below); below = dirname(below))
      folders.push(join(mountPoint, below));
    if (!below.startsWith('..')) folders.push(mountPoint);
  }
  return folders;
}

const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );

function readIfShown(path: string): string {
  try {
    return fs.readFileSync(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '')) return '';
    throw error;
  }
}
