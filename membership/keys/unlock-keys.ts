/** Opens the master keys that Vault wraps, or takes the exported key in Vault's place. */
import { isFailure } from '#common/failure';
import type { Random } from '#common/random';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import type { FolderKeys } from './folder-keys.ts';
import { ancestryOf, idOf, type KeyFile, type KeyLine, listKeyFiles, pathOf } from './key-files.ts';

/** Fails while Vault does not unwrap them. */
export async function unlockKeys(
  folder: DataFolder,
  keys: FolderKeys,
  random: Random,
): Promise<void> {
  for (let [file] = keys.locked(); file !== undefined; [file] = keys.locked())
    keys.handOver(await unwrapFile(folder, file), random);
}

/**
 * Stores an exported key of this cloud, unless the folder can open that key already. Returns why
 * the key is in the clear now, if it was not before.
 */
export async function takeExportedKey(
  folder: DataFolder,
  line: KeyLine,
): Promise<string | undefined> {
  if (!line.includes('-')) return undefined;
  const files = listKeyFiles(folder);
  const [newest] = files;
  const id = idOf(line);
  let refusal = newest?.id === id ? undefined : "The exported key is newer than the data folder's";
  if (newest?.id === id && newest.isWrapped)
    try {
      await unwrapFile(folder, newest);
      return undefined;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      refusal = error.message;
    }
  // A former key is within the newer one, and the start does not need its file.
  else if (newest?.id !== id && (newest?.generation ?? 0) > ancestryOf(line).length)
    return undefined;
  writePrivate(folder.files, folder.path(pathOf(line, 'clear')), `${line}\n`);
  return refusal;
}

async function unwrapFile(folder: DataFolder, file: KeyFile): Promise<KeyLine> {
  const { readKeyFile, unwrapKey } = await import('./vault.ts');
  return await unwrapKey(readKeyFile(folder, file), file.id);
}
