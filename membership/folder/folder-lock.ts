/**
 * An exclusive lock on the data folder itself. Unlike a process ID it holds across PID namespaces,
 * and taking it writes nothing.
 */
import * as fs from 'node:fs';
import { systemCodeOf } from '#common/failure';
import { tryLock } from '#common/system/file-lock';

/**
 * `supervisor.sh` keeps the folder open as this file descriptor, so that the lock outlasts a data
 * plane's restart.
 */
const inherited = 9;

/** The open file of each folder that this process has locked. */
const locks = new Map<string, number>();

/** False if another process has the lock. A folder that cannot be opened is left unlocked. */
export function tryLockFolder(root: string): boolean {
  if (locks.has(root)) return true;
  const own = openFolder(root);
  if (own === undefined) return true;
  const isShared = isInherited(own);
  const isLocked = tryLock(isShared ? inherited : own);
  if (isLocked && !isShared) locks.set(root, own);
  else fs.closeSync(own);
  return isLocked;
}

/** A lock that is shared with the supervisor lasts until the supervisor exits. */
export function unlockFolder(root: string): void {
  const file = locks.get(root);
  locks.delete(root);
  if (file !== undefined) fs.closeSync(file);
}

function openFolder(root: string): number | undefined {
  try {
    return fs.openSync(root, 'r');
  } catch (error) {
    // The start creates the folder, or reports why it cannot use it.
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}

function isInherited(own: number): boolean {
  if (own === inherited) return false;
  try {
    const [one, other] = [own, inherited].map((file) => fs.fstatSync(file, { bigint: true }));
    return one?.dev === other?.dev && one?.ino === other?.ino;
  } catch (error) {
    if (systemCodeOf(error) === 'EBADF') return false;
    throw error;
  }
}
