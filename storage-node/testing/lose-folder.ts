import type { MemoryDisk } from '#common';

/** Deletes a folder so that no power loss brings a part of it back. */
export async function loseFolder(disk: MemoryDisk, folder: string): Promise<void> {
  for (const { name, isDirectory } of await disk.list(folder))
    if (isDirectory) await loseFolder(disk, `${folder}/${name}`);
  await disk.removeTree(folder);
  await disk.syncDirectory(folder);
  await disk.syncDirectory(folder.slice(0, folder.lastIndexOf('/')));
}
