/** The replicator's cursors, one file each. An unreadable cursor only restarts its pass. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Logger, replaceWhole, reportFailure, reportSuccess, systemDisk } from '#common';
import type { CursorStore } from '#replicator';

const work = { name: 'saving of repair cursors' };

/** Repair continues from memory while the files cannot be written. */
export async function openCursors(directory: string, log: Logger): Promise<CursorStore> {
  await systemDisk.makeDirectory(directory);
  const pathOf = (name: string) => join(directory, name);
  const unsaved = new Map<string, string | undefined>();
  const write = async (name: string, text: string | undefined) => {
    await systemDisk.makeDirectory(directory);
    if (text === undefined) await systemDisk.remove(pathOf(name));
    else await replaceWhole(systemDisk, pathOf(name), Buffer.from(text));
  };
  return {
    load: async (name) => {
      if (unsaved.has(name)) return unsaved.get(name);
      return fs.existsSync(pathOf(name)) ? fs.readFileSync(pathOf(name), 'utf8') : undefined;
    },
    save: async (name, cursor) => {
      const text = cursor === undefined ? undefined : String(cursor);
      try {
        await write(name, text);
        unsaved.delete(name);
        reportSuccess(log, work);
      } catch (error) {
        unsaved.set(name, text);
        reportFailure(log, work, error);
      }
    },
  };
}
