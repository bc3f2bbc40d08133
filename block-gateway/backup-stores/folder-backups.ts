/** A backup store in a folder of this machine. */

import { dirname, resolve, sep } from 'node:path';
import { systemDisk } from '#common';
import { type BackupStore, backupObjectBytesMax } from '../backups.ts';
import { backupObjectMissing, backupObjectTooLarge, badBackupName } from './backup-failures.ts';

export function folderBackups(root: string): BackupStore {
  const pathOf = (name: string) => {
    const path = resolve(root, name);
    if (path.startsWith(resolve(root) + sep)) return path;
    throw badBackupName(name);
  };
  return {
    async put(name, chunks) {
      const path = pathOf(name);
      await systemDisk.makeDirectory(dirname(path));
      const partial = `${path}.partial`;
      // An interrupted attempt may have left the file.
      if (await systemDisk.exists(partial)) await systemDisk.remove(partial);
      const file = await systemDisk.open(partial, 'create');
      try {
        await file.write(chunks, 0);
        await file.sync();
      } finally {
        await file.close();
      }
      await systemDisk.rename(partial, path);
      await systemDisk.syncDirectory(dirname(path));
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
      if (await systemDisk.exists(path)) await systemDisk.remove(path);
    },
  };
}
