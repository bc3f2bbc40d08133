/** Opens the master keys that Vault wraps, or takes the exported key in Vault's place. */
import { isFailure } from '#common/failure';
import type { Random } from '#common/random';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import type { FolderKeys } from './folder-keys.ts';
import { ancestryOf, idOf, type KeyFile, type KeyLine, listKeyFiles, pathOf } from './key-files.ts';

/** Fails while Vault does not unwrap the keys. */
export async function unlockKeys(
  folder: DataFolder,
  keys: FolderKeys,
  random: Random,
): Promise<void> {
  for (let [file] = keys.locked(); file !== undefined; [file] = keys.locked())
    keys.handOver(await unwrapFile(folder, file), random);
}

/**
 * Stores an exported key of this cloud, unless the folder can open that key already. Returns a
 * warning if the export is outdated, or if the key is in the clear now and was not before.
 */
export async function takeExportedKey(
  folder: DataFolder,
  line: KeyLine,
): Promise<string | undefined> {
  const [newest] = listKeyFiles(folder);
  const [id, generation] = [idOf(line), ancestryOf(line).length];
  if (newest !== undefined && newest.generation > generation)
    return `The exported key is outdated, and was not used: the master key is now ${newest.id}. Name the file of the last \`pileus master-key replace\`, or a new export`;
  if (generation === 1) return undefined;
  let refusal = newest?.id === id ? undefined : 'The data folder lacked the exported key';
  if (newest?.id === id && newest.isWrapped)
    try {
      await unwrapFile(folder, newest);
      return undefined;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      refusal = error.message;
    }
  writePrivate(folder.files, folder.path(pathOf(line, 'clear')), `${line}\n`);
  const again = 'pileus master-key replace FILE --vault URL --vault-token-file FILE';
  return (
    refusal &&
    `${refusal}. The data folder now has the master key in the clear. To let Vault wrap it, run \`${again}\``
  );
}

async function unwrapFile(folder: DataFolder, file: KeyFile): Promise<KeyLine> {
  const { readKeyFile, unwrapKey } = await import('./vault.ts');
  return await unwrapKey(readKeyFile(folder, file), file.id);
}
