/** Parses `/proc/self/mountinfo` (proc_pid_mountinfo(5)), and finds the mount of a path. */

export interface Mount {
  /** `major:minor`. Bind mounts and Btrfs subvolumes have the number of their file system. */
  readonly number: string;
  readonly mountPoint: string;
  readonly fileSystem: string;
  readonly source: string;
}

export const mountTablePath = '/proc/self/mountinfo';

export const parseMounts = (table: string): Mount[] => table.split('\n').flatMap(parseLine);

/** `path` has no symbolic links. A mount hides the earlier ones at and below its mount point. */
export function findMount(table: string, path: string): Mount | undefined {
  return parseMounts(table).findLast(({ mountPoint }, at, mounts) => {
    if (mountPoint !== '/') return contains(mountPoint, path);
    // After `pivot_root` the root is listed anywhere, so it never hides a mount.
    const isOther = (one: Mount) => one.mountPoint !== '/' && contains(one.mountPoint, path);
    return !mounts.slice(0, at).some(isOther);
  });
}

/** Equal for mounts that share their free space: bind mounts, Btrfs subvolumes and ZFS datasets. */
export const fileSystemOf = (mount: Mount): string => poolOf(mount) ?? mount.number;

export const poolOf = ({ fileSystem, source }: Mount): string | undefined =>
  fileSystem === 'zfs' ? source.replace(/[/@].*/s, '') : undefined;

export const contains = (folder: string, path: string): boolean =>
  `${path}/`.startsWith(`${folder}/`);

function parseLine(line: string): Mount[] {
  const fields = line.split(' ').map(unescaped);
  const [, , number, , mountPoint] = fields;
  const [fileSystem, source] = fields.slice(fields.indexOf('-') + 1);
  if (number === undefined || mountPoint === undefined) return [];
  return [{ number, mountPoint, fileSystem: fileSystem ?? '', source: source ?? '' }];
}

const unescaped = (field: string): string =>
  field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
