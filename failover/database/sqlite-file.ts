/** The control plane's SQLite file as a whole. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { type DataFolder, syncFolder } from '#membership/folder/data-folder';

export const sqlitePathIn = (folder: DataFolder): string => folder.path('state', 'pileus.sqlite');

/** The main file first: an interruption must not leave it without its write-ahead log. */
const suffixes = ['', '-wal', '-shm'];

export function removeSqlite(path: string): void {
  for (const suffix of suffixes) fs.rmSync(path + suffix, { force: true });
}

/** Keeps the file as `PATH.old`, in place of an earlier one. */
export function retireSqlite(path: string): void {
  if (fs.existsSync(path)) removeSqlite(`${path}.old`);
  for (const suffix of suffixes)
    if (fs.existsSync(path + suffix)) fs.renameSync(path + suffix, `${path}.old${suffix}`);
  syncFolder(dirname(path));
}

/** Copies a consistent image while others write. */
export async function snapshotSqlite({ from, to }: { from: string; to: string }): Promise<void> {
  const { backup, DatabaseSync } = await import('node:sqlite');
  removeSqlite(to);
  fs.writeFileSync(to, '', { mode: 0o600 });
  const source = new DatabaseSync(from, { readOnly: true });
  try {
    // In one step, because a write between two steps restarts the copy.
    await backup(source, to, { rate: 2 ** 31 - 1 });
  } finally {
    source.close();
  }
}
