/** Volume keys: created before their first use, and deleted with their last consumer. */

import { Failure } from '#common';
import type { KeyHolder } from '#core/api';
import type { VolumeCore } from './core.ts';
import { isUuid } from './fields.ts';
import type { VolumeRow } from './tables.ts';

/** A key that an operator has named is a file. The key manager has only the keys with a UUID. */
export const isProjectKey = (keyId: string | null | undefined): keyId is string =>
  isUuid(keyId ?? '');

/** Creates the volume's key if necessary, and registers the volume as its consumer. */
export async function ensureVolumeKey(core: VolumeCore, row: VolumeRow): Promise<void> {
  const { encryption_key_id: keyId } = row;
  if (!isProjectKey(keyId)) return;
  await core.keys.ensure({
    id: keyId,
    name: `volume-${row.id}`,
    projectId: row.project_id,
    userId: row.user_id,
  });
  await core.keys.hold(keyId, { kind: 'volumes', id: row.id });
}

/** A restored volume needs its backup's key, which must exist and belong to the project. */
export async function holdBackupKey(core: VolumeCore, row: VolumeRow): Promise<void> {
  const { encryption_key_id: keyId } = row;
  if (!isProjectKey(keyId)) return;
  if (!(await core.keys.owned(keyId, row.project_id)))
    throw new Failure(
      'missing',
      'backup-key-missing',
      'The encryption key of the backup was not found. Restore the backup in the cloud and project that hold its key',
      {
        facts: { keyId },
      },
    );
  await core.keys.hold(keyId, { kind: 'volumes', id: row.id });
}

export async function holdKey(
  core: VolumeCore,
  keyId: string | null | undefined,
  holder: KeyHolder,
): Promise<void> {
  if (keyId) await core.keys.hold(keyId, holder);
}

export const releaseKey: typeof holdKey = async (core, keyId, holder) => {
  if (keyId) await core.keys.release(keyId, holder);
};
