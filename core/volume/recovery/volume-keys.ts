/** Recovers the key and type of a volume whose encryption the database has not recorded. */
import { Failure } from '#common';
import type { VolumeCore } from '../core.ts';
import { isProjectKey } from '../key-holders.ts';
import { defaultType } from '../resources/types/types.ts';
import type { TypeRow, VolumeRow } from '../tables.ts';
import type { Comparison } from './comparison.ts';

/** Makes the key a secret of the volume's project again, with the volume as its consumer. */
export async function recoverVolumeKey({ core, keys }: Comparison, row: VolumeRow): Promise<void> {
  const { id, encryption_key_id: keyId, project_id: projectId, user_id: userId } = row;
  if (!isProjectKey(keyId)) return;
  if (!(await keys.recover({ id: keyId, name: `volume-${id}`, projectId, userId })))
    throw new Failure(
      'missing',
      'key-missing',
      `Encryption key ${keyId} is in neither the key manager nor the storage. Restore a backup that has it, or delete the volume`,
    );
  await core.keys.hold(keyId, { kind: 'volumes', id });
}

/** The storage has no types: use the default if its encryption fits, or the oldest public match. */
export async function typeFor(
  core: VolumeCore,
  projectId: string,
  keyId: string | null,
): Promise<TypeRow> {
  const types = await core.db
    .selectFrom('volume_type')
    .selectAll()
    .orderBy('is_public', 'desc')
    .orderBy('created_at_us')
    .execute();
  const type = [await defaultType(core, projectId), ...types].find(
    (one) => (one.encryption_json === null) === (keyId === null),
  );
  if (type !== undefined) return type;
  const required = keyId === null ? 'unencrypted' : 'encrypted';
  throw new Failure(
    'conflict',
    'no-fitting-type',
    `There is no ${required} volume type: create one first`,
  );
}
