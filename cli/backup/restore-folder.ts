/** Restores the archive of a control plane backup into the data folder of a stopped cloud. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { systemFiles } from '#common';
import { type DataFolder, dataFolder, writePrivate } from '#membership/folder/data-folder';
import { withScratch } from '#server/operator/scratch';
import { settleEmptyDevices } from './device-links.ts';
import { replaceDataFolder } from './replace.ts';
import { unpackInto } from './unpack.ts';

export interface RestoreOptions {
  readonly emptyDisks?: boolean | undefined;
  /** Further files by their path in the folder, which appear together with those of the archive. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Returns notes for the operator. */
export async function restoreFolder(
  folder: DataFolder,
  packed: AsyncIterable<Buffer>,
  { emptyDisks = false, files = {} }: RestoreOptions,
): Promise<string[]> {
  const notes: string[] = [];
  await withScratch(folder, async (scratch) => {
    const restored = dataFolder(scratch);
    await unpackInto(scratch, packed);
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(restored.path(name)), { recursive: true, mode: 0o700 });
      writePrivate(systemFiles, restored.path(name), text);
    }
    const aside = replaceDataFolder(folder, restored);
    if (aside !== undefined)
      notes.push(
        `The previous state was moved to ${aside}. Delete it after you have verified the restore.`,
      );
  });
  return [...notes, ...(await settleEmptyDevices(folder, emptyDisks))];
}
