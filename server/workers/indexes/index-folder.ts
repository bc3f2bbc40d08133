/**
 * Keeps a store's index on its device, or in `storage.indexFolder` behind a symbolic link.
 *
 * Only that link identifies the store's index, and each target has a new name. So neither an empty
 * disk nor a store with a rebuilt index can adopt an outdated one. A move survives any crash:
 *
 * 1. The index is copied and synced, and becomes `index.new`: a link, or a folder on the device.
 * 2. `index` is renamed to `index.old`, and `index.new` to `index`.
 * 3. `index.old` and the former target are deleted.
 */
import * as fs from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  diskFailure,
  Failure,
  isFailure,
  type Logger,
  type Random,
  randomHex,
  systemCodeOf,
} from '#common';

export interface IndexFolderOptions {
  /** An absolute path, or empty to keep the index on the device. */
  readonly indexFolder: string;
  /** Identifies the store among all that might use that folder. */
  readonly name: string;
  readonly random: Random;
  readonly log: Logger;
}

/** Returns the real folder of the index at `path`, after moving it if the setting has changed. */
export async function locateIndex(path: string, options: IndexFolderOptions): Promise<string> {
  try {
    return await locate(path, options);
  } catch (error) {
    throw isFailure(error) ? error : diskFailure(error, path);
  }
}

async function locate(path: string, options: IndexFolderOptions): Promise<string> {
  const { indexFolder, name, log } = options;
  if (indexFolder !== '' && !(await isThere(indexFolder))) throw noIndexFolder(indexFolder);
  if (!(await isThere(path, fs.lstat)) && (await isThere(`${path}.new`, fs.lstat)))
    await fs.rename(`${path}.new`, path);
  await removeLeftovers(path, name);
  const target = await targetOf(path, name);
  const current = target ?? path;
  const exists = await isThere(current);
  if (target === undefined ? indexFolder === '' : dirname(target) === indexFolder && exists)
    return current;
  if (exists) log.info({ from: current, to: indexFolder || path }, 'moving an index');
  const moved = await prepare(path, exists ? current : undefined, options);
  if (await isThere(path, fs.lstat)) await fs.rename(path, `${path}.old`);
  await fs.rename(`${path}.new`, path);
  await sync(dirname(path));
  await removeLeftovers(path, name);
  return moved;
}

/** Step 1. Returns where the index will be. */
async function prepare(
  path: string,
  from: string | undefined,
  { indexFolder, name, random }: IndexFolderOptions,
): Promise<string> {
  if (indexFolder === '') {
    await copy(from, `${path}.part`);
    await fs.rename(`${path}.part`, `${path}.new`);
    return path;
  }
  // Delete the indexes of a replaced disk or of an interrupted move.
  for (const other of await fs.readdir(indexFolder))
    if (isTarget(other, name) && other !== basename(from ?? ''))
      await fs.rm(join(indexFolder, other), { recursive: true });
  const target = join(indexFolder, `${name}.${randomHex(random, 8)}`);
  await copy(from, target);
  await fs.symlink(target, `${path}.new`);
  return target;
}

async function copy(from: string | undefined, to: string): Promise<void> {
  await fs.mkdir(to, { mode: 0o700 });
  for (const file of from === undefined ? [] : await fs.readdir(from)) {
    await fs.copyFile(join(from ?? '', file), join(to, file));
    await sync(join(to, file));
  }
  await sync(to);
  await sync(dirname(to));
}

async function removeLeftovers(path: string, name: string): Promise<void> {
  for (const leftover of [`${path}.part`, `${path}.new`, `${path}.old`]) {
    const target = await targetOf(leftover, name);
    if (target !== undefined) await fs.rm(target, { recursive: true, force: true });
    await fs.rm(leftover, { recursive: true, force: true });
  }
}

function isTarget(path: string, name: string): boolean {
  return basename(path).startsWith(`${name}.`);
}

/** Undefined unless this module created the link. An operator's link counts as the folder. */
async function targetOf(path: string, name: string): Promise<string | undefined> {
  if (!(await isThere(path, fs.lstat)) || !(await fs.lstat(path)).isSymbolicLink())
    return undefined;
  const target = await fs.readlink(path);
  return isTarget(target, name) ? target : undefined;
}

async function isThere(
  path: string,
  stat: (path: string) => Promise<unknown> = fs.stat,
): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return false;
    throw error;
  }
}

async function sync(path: string): Promise<void> {
  const file = await fs.open(path, 'r');
  await file.sync().finally(() => file.close());
}

function noIndexFolder(folder: string): Failure {
  const message = `The index folder ${folder} does not exist. Mount its disk, create the folder, or remove the setting storage.indexFolder`;
  return new Failure('invalid', 'index-folder-missing', message, { facts: { folder } });
}
