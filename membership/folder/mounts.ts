/** This machine's mounts. */
import { type Files, systemFiles } from '#common/documents/files';
import { systemCodeOf } from '#common/failure';
import { spaceOf } from '#common/system/disk-space';
import { fileSystemOf, findMount, type Mount, mountTablePath, parseMounts } from './mount-table.ts';

/** In a chroot, the mount table lacks the file system of the root. */
const unlistedRoot: Mount = { number: '0:0', mountPoint: '/', fileSystem: '', source: '' };

export const listMounts = (files = systemFiles): Mount[] =>
  parseMounts(files.readFileSync(mountTablePath, 'utf8'));

export const isMounted = (path: string, files = systemFiles): boolean =>
  listMounts(files).some(({ mountPoint }) => mountPoint === path);

/** Undefined if the folder is missing or its disk fails, which its device then reports. */
export async function findMountOf(files: Files, folder: string): Promise<Mount | undefined> {
  try {
    const path = await files.promises.realpath(folder);
    return findMount(await files.promises.readFile(mountTablePath, 'utf8'), path) ?? unlistedRoot;
  } catch (error) {
    if (systemCodeOf(error) === undefined) throw error;
    return undefined;
  }
}

/** Folders on one file system share its size. A folder that is missing or damaged has no size. */
export async function deviceSizes(files: Files, paths: readonly string[]): Promise<number[]> {
  const mounts = await Promise.all(paths.map((path) => findMountOf(files, path)));
  const systems = mounts.map((mount) => mount && fileSystemOf(mount));
  return paths.map((path, at) => {
    if (systems[at] === undefined) return 0;
    const { totalBytes } = spaceOf(files.statfsSync(path));
    return Math.floor(totalBytes / systems.filter((one) => one === systems[at]).length);
  });
}
