/** Examines and relinks `devices/dN` at run time. A disk may hang, so reads have a deadline. */
import type { Files } from '#common';
import { Failure, messageOf, systemCodeOf, unlessLate } from '#common';
import type { FolderAccess } from '../folder/data-folder.ts';
import { type DataFolder, syncFolder } from '../folder/data-folder.ts';
import { findMount, mountTablePath } from '../folder/mount-table.ts';
import { isMounted } from '../folder/mounts.ts';
import { ifReadable } from './block-devices.ts';

const answerMsMax = 5000;

export interface FolderDetails {
  /** Without symbolic links. */
  readonly path: string;
  readonly mountPoint: string;
  readonly holds: 'nothing' | 'device' | 'other files';
}

export async function examineFolder(
  path: string,
  { clock, files }: FolderAccess,
): Promise<FolderDetails> {
  const details = await unlessLate(clock, answerMsMax, read(files, path)).catch(
    (cause: unknown) => {
      const message =
        systemCodeOf(cause) === 'ENOENT'
          ? `The folder ${path} does not exist. Create it, and mount the disk there`
          : `The folder ${path} cannot be read: ${messageOf(cause)}. Mount a working disk there`;
      throw new Failure('missing', 'no-such-folder', message, { cause });
    },
  );
  if (details !== undefined) return details;
  const message = `The disk of ${path} does not answer. Mount a working disk on another folder, and name that folder`;
  throw new Failure('unreachable', 'disk-error', message);
}

async function read(files: Files, input: string): Promise<FolderDetails> {
  const path = await files.promises.realpath(input);
  const names = (await files.promises.readdir(path)).filter((name) => name !== 'lost+found');
  const holds = names.includes('device.json') ? 'device' : 'other files';
  return {
    path,
    mountPoint:
      findMount(await files.promises.readFile(mountTablePath, 'utf8'), path)?.mountPoint ?? '/',
    holds: names.length > 0 ? holds : 'nothing',
  };
}

/** Fails if `devices/dN` cannot become a link to `target`. */
export async function checkRelink(folder: DataFolder, name: string, target: string) {
  const devices = await folder.files.promises.realpath(folder.path('devices'));
  if (target.startsWith(`${devices}/`)) {
    const message = `${target} is inside ${devices}. Mount the disk on ${devices}/${name} itself, or outside that folder`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  if (!isMounted(`${devices}/${name}`, folder.files)) return;
  const message = `The old disk is mounted on ${devices}/${name}. Run \`pileus disk stop ${name}\`, unmount it with \`umount --lazy\`, and repeat this command`;
  throw new Failure('conflict', 'folder-not-empty', message);
}

/** Points `devices/dN` at `target`, and deletes nothing. Returns where the old files are. */
export async function relink(
  folder: DataFolder,
  name: string,
  { target, nowUs }: { readonly target: string; readonly nowUs: number },
): Promise<string | undefined> {
  const link = folder.path('devices', name);
  const entries = await folder.files.promises.readdir(folder.path('devices'), {
    withFileTypes: true,
  });
  const entry = entries.find((one) => one.name === name);
  let old = entry?.isSymbolicLink() ? await folder.files.promises.readlink(link) : undefined;
  await folder.files.promises.rm(`${link}.new`, { force: true });
  await folder.files.promises.symlink(target, `${link}.new`);
  if (entry?.isDirectory()) {
    // An empty folder is the mount point of a disk that was unmounted.
    if ((await ifReadable(folder.files.promises.readdir(link)))?.length !== 0)
      old = `${link}.replaced-${Math.floor(nowUs / 1e6)}`;
    await (old === undefined
      ? folder.files.promises.rmdir(link)
      : folder.files.promises.rename(link, old));
  }
  await folder.files.promises.rename(`${link}.new`, link);
  syncFolder(folder.files, folder.path('devices'));
  return old;
}
