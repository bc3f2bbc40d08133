/** A start waits until Vault has unwrapped the master key, and says why. */
import { isFailure, type Random } from '#common';
import type { DataFolder } from '#membership/folder/data-folder';
import { scrubFiles } from '#membership/folder/file-copies';
import { findFolderKeys } from '#membership/keys/folder-keys';
import { listKeyFiles } from '#membership/keys/key-files';
import { reportStartStep } from './start-steps.ts';

const retryMs = 2_000;

export async function waitForVault(
  folder: DataFolder,
  handoverKey: Buffer,
  random: Random,
): Promise<void> {
  if (!listKeyFiles(folder).some(({ isWrapped }) => isWrapped)) return;
  scrubFiles(folder);
  const keys = findFolderKeys(folder, handoverKey);
  if (keys === undefined) return;
  const { unlockKeys } = await import('#membership/keys/unlock-keys');
  for (let said = ''; ; await folder.clock.sleep(retryMs))
    try {
      return await unlockKeys(folder, keys, random);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      const step = `waiting for Vault to unwrap the master key: ${error.message}. If Vault is lost, run: pileus up --master-key FILE`;
      if (step !== said) reportStartStep(step);
      said = step;
    }
}
