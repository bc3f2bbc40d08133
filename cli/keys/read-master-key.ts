/** Reads the master key for a command, whether the cloud runs or not. */
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';
import { findFolderKeys } from '#membership/keys/folder-keys';
import type { KeyLine } from '#membership/keys/key-files';
import { call } from '#server/operator/client';

/** Undefined without a cloud. A running cloud has the key even while its Vault is down. */
export async function findMasterKey(folder: DataFolder): Promise<KeyLine | undefined> {
  const keys = findFolderKeys(folder);
  const [locked] = keys?.locked() ?? [];
  if (locked === undefined) return keys?.line();
  if (findRunningPid(folder) !== undefined) return (await call(folder, 'master-key-export')).key;
  const { readKeyFile, unwrapKey } = await import('#membership/keys/vault');
  return await unwrapKey(readKeyFile(folder, locked), locked.id);
}
