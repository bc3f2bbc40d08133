/**
 * Gives up root in a container. Engines create a mounted folder for root, so an image that starts
 * as another user could not write to it. `PILEUS_USER` names the user ID for a new data folder, and
 * an existing folder is served as its owner.
 */

import * as fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { systemFiles } from '#common/documents/files';
import { Failure, systemCodeOf } from '#common/failure';
import { openDescriptor } from '#common/system/descriptor';
import { type DataFolder, entriesOf } from '#membership/folder/data-folder';
import { secretFiles } from '#membership/folder/secret-files';

/** Returns a warning if the process stays root against the variable. */
export async function dropRoot(
  folder: DataFolder,
  devices: readonly string[],
): Promise<string | undefined> {
  const { PILEUS_USER: wanted = '' } = process.env;
  // The process that serves the cloud must not try again.
  delete process.env.PILEUS_USER;
  if (wanted === '' || process.getuid?.() !== 0) return undefined;
  if (!/^\d{1,9}$/.test(wanted))
    throw new Failure('invalid', 'bad-environment', 'PILEUS_USER must be a numeric user ID');
  const isNew = !fs.existsSync(folder.path('pileus.json'));
  const uid = isNew ? Number(wanted) : fs.statSync(folder.path('pileus.json')).uid;
  if (uid === 0) return undefined;
  const folders = [folder.root, ...devices];
  const files = Object.keys(process.env)
    .filter((name) => /^PILEUS_\w+_FILE$/.test(name))
    .flatMap((name) => process.env[name] || []);
  files.push(...(await filesOfSettings(folder)));
  const { PILEUS_MIGRATE_FROM: minio = '' } = process.env;
  files.push(...[`${minio}/.minio.sys/config`].filter((path) => fs.existsSync(path)));
  try {
    // A new data folder may hold the operator's files, such as `settings.yaml`.
    const own = isNew
      ? entriesOf(systemFiles, folder.root).filter((name) => name !== 'lost+found')
      : [];
    if (isNew) for (const path of folders) giveTo(uid, path);
    giveSecretFiles(folder);
    process.setgroups?.([]);
    checkAs(uid, [...folders, ...files, ...own.map((name) => folder.path(name))]);
  } catch (error) {
    if (!(error instanceof Error) || systemCodeOf(error) === undefined) throw error;
    return `Running as root, because user ${uid} lacks access (${error.message}).`;
  }
  process.setgid?.(uid);
  process.setuid?.(uid);
  return undefined;
}

/** The settings files, and the existing files that they name. */
export async function filesOfSettings(folder: DataFolder): Promise<string[]> {
  const documents = ['settings.yaml', 'settings.local.yaml'].map((name) => folder.path(name));
  // Loading the declarations delays the start.
  if (!documents.some((path) => fs.existsSync(path))) return [];
  const named = Object.values((await import('#server/settings')).readSettings(folder))
    .flatMap((section) => Object.entries(section))
    .flatMap(([name, value]) =>
      /(File|configFolder)$/.test(name) && value !== '' ? String(value) : [],
    )
    // Some paths are relative to the data folder, and others to the working directory.
    .flatMap((path) => [resolve(path), resolve(folder.root, path)]);
  return [...new Set([...documents, ...named])].filter((path) => fs.existsSync(path));
}

/** `docker exec` is root, so the files that it writes are closed to the user of the cloud. */
export function giveSecretFiles(folder: DataFolder): void {
  if (process.getuid?.() !== 0) return;
  for (const path of secretFiles.map((name) => folder.path(name))) {
    if (fs.lstatSync(path, { throwIfNoEntry: false })?.isFile() !== true) continue;
    // The folder's owner must not be able to pass off another file of root's.
    const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    using file = openDescriptor(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const [own, owner] = [fs.fstatSync(file.fd), fs.statSync(folder.root)];
    const isClosed = own.uid === 0 && (own.mode & 0o077) === 0;
    if (isClosed && own.nlink === 1 && own.dev === owner.dev)
      fs.fchownSync(file.fd, owner.uid, owner.gid);
  }
}

function giveTo(uid: number, path: string): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  fs.chownSync(path, uid, uid);
}

function checkAs(uid: number, paths: readonly string[]): void {
  process.setegid?.(uid);
  try {
    process.seteuid?.(uid);
    for (const path of paths) fs.closeSync(fs.openSync(path, 'r'));
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}
