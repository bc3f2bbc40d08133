/** The time and place of this machine's last backup, as one line in the log folder. */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import type { DataFolder } from '#membership/folder/data-folder';

export interface LastBackup {
  readonly atMs: number;
  readonly place: string;
}

const pathIn = (folder: DataFolder): string => folder.path('log', 'last-backup');

export function recordBackup(folder: DataFolder, { atMs, place }: LastBackup): void {
  fs.mkdirSync(folder.path('log'), { recursive: true, mode: 0o700 });
  // Root may have written the previous one, which the folder's owner can only remove.
  fs.rmSync(pathIn(folder), { force: true });
  fs.writeFileSync(pathIn(folder), `${new Date(atMs).toISOString()} ${place}\n`, { flag: 'wx' });
}

/** The line is not synced, and one that a power loss has cut counts as none. */
export function findLastBackup(folder: DataFolder): LastBackup | undefined {
  const line = ifThere(() => fs.readFileSync(pathIn(folder), 'utf8')) ?? '';
  const [, time = '', place = ''] = /^(\S+) (.+)\n$/s.exec(line) ?? [];
  const atMs = Date.parse(time);
  return Number.isNaN(atMs) ? undefined : { atMs, place };
}
