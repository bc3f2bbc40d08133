/** The replicator's cursors, one file each. An unreadable cursor only restarts its pass. */

import { join } from 'node:path';
import { replaceWhole, reportFailure, reportSuccess, type WorkObservers } from '#common';
import type { CursorStore } from '#replicator';
import type { DataFolder } from './data-folder.ts';

const work = { name: 'saving of repair cursors' };

/** Repair continues from memory while the files cannot be written. */
export async function openCursors(
  folder: DataFolder,
  name: string,
  observers: WorkObservers,
): Promise<CursorStore> {
  const directory = folder.path(name);
  await folder.disk.makeDirectory(directory);
  const pathOf = (name: string) => join(directory, name);
  const unsaved = new Map<string, string | undefined>();
  const write = async (name: string, text: string | undefined) => {
    await folder.disk.makeDirectory(directory);
    if (text === undefined) await folder.disk.remove(pathOf(name));
    else await replaceWhole(folder.disk, pathOf(name), Buffer.from(text));
  };
  return {
    load: async (name) => {
      if (unsaved.has(name)) return unsaved.get(name);
      return folder.files.existsSync(pathOf(name))
        ? folder.files.readFileSync(pathOf(name), 'utf8')
        : undefined;
    },
    save: async (name, cursor) => {
      const text = cursor === undefined ? undefined : String(cursor);
      try {
        await write(name, text);
        unsaved.delete(name);
        reportSuccess(observers, work);
      } catch (error) {
        unsaved.set(name, text);
        reportFailure(observers, work, error);
      }
    },
  };
}
