/** A backup store in a folder of this machine. */

import { readdir, rmdir, stat } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { diskFailure, isFailure, type Random, randomHex, systemCodeOf, systemDisk } from '#common';
import type { BackupEntry, BackupStore } from '../volumes/backups/backup-types.ts';
import { backupObjectBytesMax } from '../volumes/backups/backup-types.ts';
import { backupObjectMissing, backupObjectTooLarge, badBackupName } from './backup-failures.ts';

export function folderBackups(root: string, random: Random): BackupStore {
  const pathOf = (name: string) => {
    const path = resolve(root, name);
    if (path.startsWith(resolve(root) + sep)) return path;
    throw badBackupName(name);
  };
  return {
    async put(name, chunks) {
      const path = pathOf(name);
      const write = () => writeFile(path, `${path}.${randomHex(random, 4)}.partial`, chunks);
      // A concurrent deletion may remove the directory while it is empty.
      await write().catch((error) =>
        isFailure(error, 'missing') ? write() : Promise.reject(error),
      );
    },
    async get(name) {
      const path = pathOf(name);
      if (!(await systemDisk.exists(path))) throw backupObjectMissing(name);
      const file = await systemDisk.open(path, 'read');
      try {
        const size = await file.size();
        if (size > backupObjectBytesMax) throw backupObjectTooLarge(name);
        const bytes = Buffer.alloc(size);
        return bytes.subarray(0, await file.read(bytes, 0));
      } finally {
        await file.close();
      }
    },
    has: (name) => systemDisk.exists(pathOf(name)),
    async delete(name) {
      const path = pathOf(name);
      await systemDisk.remove(path);
      // A manifest must not return after a power loss, when its data is gone.
      await systemDisk.syncDirectory(dirname(path)).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
      });
      for (let at = dirname(path); at !== resolve(root); at = dirname(at))
        await rmdir(at).catch(except(at, ['ENOENT', 'ENOTEMPTY', 'EEXIST', 'EBUSY', 'ENOTDIR']));
    },
    async list(folder) {
      const path = folder === '' ? root : pathOf(folder);
      const entries: BackupEntry[] = [];
      for (const name of (await readdir(path).catch(except(path, ['ENOENT']))) ?? []) {
        const found = await stat(join(path, name)).catch(except(path, ['ENOENT']));
        if (found !== undefined)
          entries.push(found.isDirectory() ? { name } : { name, bytes: found.size });
      }
      return entries;
    },
  };
}

async function writeFile(path: string, partial: string, chunks: readonly Buffer[]): Promise<void> {
  await systemDisk.makeDirectory(dirname(path));
  const file = await systemDisk.open(partial, 'create');
  try {
    await file.write(chunks, 0);
    await file.sync();
  } catch (error) {
    await systemDisk.remove(partial);
    throw error;
  } finally {
    await file.close();
  }
  await systemDisk.rename(partial, path);
  await systemDisk.syncDirectory(dirname(path));
}

const except =
  (path: string, codes: readonly string[]) =>
  (error: unknown): undefined => {
    if (!codes.includes(systemCodeOf(error) ?? '')) throw diskFailure(error, path);
  };
