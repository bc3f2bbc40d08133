/** The files with which a single machine tracks a start from its data disks, and its master key. */
import type { DataFolder } from './data-folder.ts';

/** Exists until the first start has finished. It is empty if that start made a new master key. */
export const fromDisksMarkerPath = (folder: DataFolder): string =>
  folder.path('state', 'from-disks');

export const formerHashesPath = (folder: DataFolder): string =>
  folder.path('ring', 'former-hashes');

const exportMarkerPath = (folder: DataFolder) => folder.path('log', 'master-key-exported');

export const isKeyExported = (folder: DataFolder): boolean =>
  folder.files.existsSync(exportMarkerPath(folder));

export function noteKeyExported(folder: DataFolder): void {
  if (isKeyExported(folder)) return;
  folder.files.mkdirSync(folder.path('log'), { recursive: true, mode: 0o700 });
  // Root must not follow a link that the folder's owner has placed there.
  folder.files.closeSync(folder.files.openSync(exportMarkerPath(folder), 'wx'));
}
