/** The time and place of this machine's last backup, as one line in the log folder. */
import * as fs from 'node:fs';
import { systemCodeOf } from '#common/failure';
import { openDescriptor } from '#common/system/descriptor';
import type { DataFolder } from '#membership/folder/data-folder';

/** `local`: the file is on the data folder's file system. */
const backupFlags = ['no-settings', 'no-database', 'local'] as const;
export type BackupFlag = (typeof backupFlags)[number];

export interface BackupRecord {
  readonly atMs: number;
  readonly place: string;
  readonly flags: readonly BackupFlag[];
}

/** `unreadable` is the system's error code. */
export type LastBackup =
  (BackupRecord & { readonly isGone: boolean }) | { readonly unreadable: string };

const pathIn = (folder: DataFolder): string => folder.path('log', 'last-backup');

export function recordBackup(folder: DataFolder, { atMs, place, flags }: BackupRecord): void {
  fs.mkdirSync(folder.path('log'), { recursive: true, mode: 0o700 });
  // Root may have written the previous record, which the folder's owner can only remove.
  fs.rmSync(pathIn(folder), { force: true });
  using file = openDescriptor(pathIn(folder), 'wx');
  // The folder's owner must be able to read root's record under any umask. The folder is private.
  fs.fchmodSync(file.fd, 0o644);
  fs.writeFileSync(file.fd, `${new Date(atMs).toISOString()} [${flags.join()}] ${place}\n`);
}

/** Only a local file is looked for, because another file system may be unmounted or hang. */
export function findLastBackup(folder: DataFolder): LastBackup | undefined {
  try {
    const record = parseRecord(fs.readFileSync(pathIn(folder), 'utf8'));
    if (record === undefined) return undefined;
    return { ...record, isGone: record.flags.includes('local') && isGone(record.place) };
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return code === 'ENOENT' ? undefined : { unreadable: code };
  }
}

/** Root's file may be in a folder that this user cannot search. */
function isGone(path: string): boolean {
  try {
    fs.accessSync(path);
    return false;
  } catch (error) {
    if (systemCodeOf(error) === 'EACCES') return false;
    if (systemCodeOf(error) === 'ENOENT' || systemCodeOf(error) === 'ENOTDIR') return true;
    throw error;
  }
}

/** The line is not synced, and a line that a power loss has truncated counts as no record. */
function parseRecord(line: string): BackupRecord | undefined {
  const [, time = '', words = '', place = ''] = /^(\S+) \[(\S*)\] (.+)\n$/s.exec(line) ?? [];
  const atMs = Date.parse(time);
  const flags = backupFlags.filter((flag) => words.split(',').includes(flag));
  return Number.isNaN(atMs) ? undefined : { atMs, place, flags };
}
