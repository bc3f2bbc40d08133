/** A backup store in a folder of this machine. */

import * as fs from 'node:fs';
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
      if (!fs.existsSync(path)) throw backupObjectMissing(name);
      const { size } = await fs.promises.stat(path);
      if (size > backupObjectBytesMax) throw backupObjectTooLarge(name);
      return await fs.promises.readFile(path);
    },
    has: (name) => systemDisk.exists(pathOf(name)),
    async delete(name) {
      await fs.promises.rm(pathOf(name), { force: true });
    },
  };
}
