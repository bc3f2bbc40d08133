/** Converts the pages of a listing into the direct children of a folder. */
import { Failure } from '#common';
import type { BackupEntry } from '../volumes/backups/backup-types.ts';

const entriesMax = 200_000;

/** The pages have whole names. They may also list the files in subfolders. */
export async function entriesOf(
  folder: string,
  pages: AsyncIterable<readonly BackupEntry[]> | Iterable<readonly BackupEntry[]>,
): Promise<BackupEntry[]> {
  const entries = new Map<string, BackupEntry>();
  for await (const page of pages) {
    for (const entry of page) {
      const [name, below] = entry.name.slice(folder.length).split('/');
      if (!entry.name.startsWith(folder) || !name) continue;
      if (below === undefined) entries.set(name, { ...entry, name });
      else entries.set(`${name}/`, { name });
    }
    if (entries.size <= entriesMax) continue;
    const message = `The folder /${folder} of the backup target has more than ${entriesMax} entries. Give the backups a place of their own`;
    throw new Failure('invalid', 'bad-backup-place', message);
  }
  return [...entries.values()];
}
