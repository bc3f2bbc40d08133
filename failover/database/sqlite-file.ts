/** Removes, renames and copies the control plane's SQLite file. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { systemFiles } from '#common';
import { type DataFolder, syncFolder } from '#membership/folder/data-folder';

export const sqlitePathIn = (folder: DataFolder): string => folder.path('state', 'pileus.sqlite');

/** The main file goes first, so that a crash cannot leave it without its write-ahead log. */
const suffixes = ['', '-wal', '-shm'];

export function removeSqlite(path: string): void {
  for (const suffix of suffixes) fs.rmSync(path + suffix, { force: true });
}

/** Renames the file to `PATH.old`, replacing an earlier file of that name. */
export function retireSqlite(path: string): void {
  if (fs.existsSync(path)) removeSqlite(`${path}.old`);
  for (const suffix of suffixes)
    if (fs.existsSync(path + suffix)) fs.renameSync(path + suffix, `${path}.old${suffix}`);
  syncFolder(systemFiles, dirname(path));
}

/** Copies a consistent snapshot while other connections write. */
export async function snapshotSqlite({ from, to }: { from: string; to: string }): Promise<void> {
  const { backup, DatabaseSync } = await import('node:sqlite');
  removeSqlite(to);
  fs.writeFileSync(to, '', { mode: 0o600 });
  using source = new DatabaseSync(from, { readOnly: true });
  // Copy in one step, because a write between two steps restarts the backup.
  await backup(source, to, { rate: 2 ** 31 - 1 });
}
