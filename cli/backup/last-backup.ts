/** The time and place of this machine's last backup, as one line in the log folder. */
import * as fs from 'node:fs';
import { systemCodeOf } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';

export interface BackupRecord {
  readonly atMs: number;
  readonly place: string;
}

/** `unreadable` is the system's error code. */
export type LastBackup = BackupRecord | { readonly unreadable: string };

const pathIn = (folder: DataFolder): string => folder.path('log', 'last-backup');

export function recordBackup(folder: DataFolder, { atMs, place }: BackupRecord): void {
  fs.mkdirSync(folder.path('log'), { recursive: true, mode: 0o700 });
  // Root may have written the previous one, which the folder's owner can only remove.
  fs.rmSync(pathIn(folder), { force: true });
  const file = fs.openSync(pathIn(folder), 'wx');
  try {
    // The folder's owner must be able to read root's record under any umask. The folder is private.
    fs.fchmodSync(file, 0o644);
    fs.writeFileSync(file, `${new Date(atMs).toISOString()} ${place}\n`);
  } finally {
    fs.closeSync(file);
  }
}

export function findLastBackup(folder: DataFolder): LastBackup | undefined {
  try {
    return parseRecord(fs.readFileSync(pathIn(folder), 'utf8'));
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return code === 'ENOENT' ? undefined : { unreadable: code };
  }
}

/** The line is not synced, and one that a power loss has cut counts as none. */
function parseRecord(line: string): BackupRecord | undefined {
  const [, time = '', place = ''] = /^(\S+) (.+)\n$/s.exec(line) ?? [];
  const atMs = Date.parse(time);
  return Number.isNaN(atMs) ? undefined : { atMs, place };
}
