/** The replicator's cursors, one file each. An unreadable cursor only restarts its pass. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { replaceWhole, systemDisk } from '#common';
import type { CursorStore } from '#replicator';

export async function openCursors(directory: string): Promise<CursorStore> {
  await systemDisk.makeDirectory(directory);
  const pathOf = (name: string) => join(directory, name);
  return {
    load: async (name) =>
      fs.existsSync(pathOf(name)) ? fs.readFileSync(pathOf(name), 'utf8') : undefined,
    save: async (name, cursor) => {
      if (cursor === undefined) await systemDisk.remove(pathOf(name));
      else await replaceWhole(systemDisk, pathOf(name), Buffer.from(String(cursor)));
    },
  };
}
