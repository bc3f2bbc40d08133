/** Restores a backup into a new or an existing volume. */

import { restoredColumns, restoredNames } from '../../backed-up-volume.ts';
import { callerOf, projectOf, type Request } from '../../caller.ts';
import { refuseWhileCloning } from '../../changes/readiness.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import { insertVolume, refuseTooLarge } from '../../quotas.ts';
import {
  blankVolumeColumns,
  hasSnapshots,
  newRowColumns,
  requireType,
  visibleRow,
} from '../../rows.ts';
import { beginRowOperation, lockRowForOperation } from '../../status/operations.ts';
import type { BackupRow, VolumeRow } from '../../tables.ts';
import { refuseUndoPoints } from '../../undo-points.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { refuseWriters } from '../../writers.ts';
import { encryptionOf } from '../types/type-encryption.ts';
import { defaultType } from '../types/types.ts';

export async function beginRestore(
  core: VolumeCore,
  request: Request,
  backup: BackupRow,
  spec: { readonly name?: string | null; readonly volume_id?: string | null },
): Promise<VolumeRow> {
  if (backup.record_json === null || backup.operation_id !== null)
    throw volumeFailure('invalid-backup', { why: 'Backup status must be available' });
  const projectId = projectOf(request);
  if (spec.volume_id) return await overwrite(core, request, backup, spec.volume_id);
  const type = await defaultType(core, projectId);
  await refuseTooLarge(core, projectId, backup.size_gib);
  const row: VolumeRow = {
    ...blankVolumeColumns,
    id: core.newId(),
    project_id: projectId,
    user_id: callerOf(request).userId,
    name: spec.name || `restore_backup_${backup.id}`,
    description: null,
    size_gib: backup.size_gib,
    type_id: type.id,
    zone: core.settings.zone,
    multiattach: 0,
    encryption_key_id:
      backup.encryption_key_id ?? (encryptionOf(type) === undefined ? null : core.newId()),
    ...newRowColumns(core.clock.nowUs(), 0),
    ...restoredColumns(backup.volume_json),
    ...(spec.name ? {} : restoredNames(backup.volume_json)),
  };
  await core.changeOf(projectId, async (transaction) => {
    await insertVolume(core, transaction, row, type.name);
    await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: row.id,
      kind: 'volume.restore',
      workflow: 'volume.create',
      input: { volumeId: row.id, source: { kind: 'backup', backupId: backup.id } },
      projectId,
    });
  });
  return row;
}

async function overwrite(
  core: VolumeCore,
  request: Request,
  backup: BackupRow,
  volumeId: string,
): Promise<VolumeRow> {
  const { id } = await visibleRow(core.db, request, 'volume', volumeId);
  await refuseWriters(core, id, { change: 'overwritten' });
  return await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status } = await volumeDetailsOf(transaction, volume);
    if (status !== 'available')
      throw volumeFailure('invalid-volume', { why: 'Volume to be restored to must be available' });
    if (backup.size_gib > volume.size_gib)
      throw volumeFailure('invalid-volume', {
        why: `volume size ${volume.size_gib} is too small to restore backup of size ${backup.size_gib}.`,
      });
    await refuseWithSnapshots(transaction, volumeId);
    await refuseUndoPoints(core, volumeId);
    await refuseWhileCloning(transaction, 'source_volid', volumeId);
    const operationId = await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: volumeId,
      kind: 'volume.restore',
      workflow: 'backup.restore',
      input: { backupId: backup.id, volumeId, toKeyId: await keyFor(core, transaction, volume) },
      projectId: volume.project_id,
    });
    await lockRowForOperation(
      transaction,
      'volume_backup',
      backup.id,
      operationId,
      'backup.restore',
    );
    return volume;
  });
}

/** An encrypted volume keeps its key, or gets a new key if its key was deleted. */
async function keyFor(
  core: VolumeCore,
  transaction: Tx,
  volume: VolumeRow,
): Promise<string | null> {
  const { encryption_key_id: keyId, project_id: projectId } = volume;
  const type = await requireType(transaction, volume.type_id);
  if (keyId === null && encryptionOf(type) === undefined) return null;
  return keyId !== null && (await core.keys.owned(keyId, projectId)) ? keyId : core.newId();
}

/** A restore replaces the whole content, which would orphan the volume's snapshots. */
async function refuseWithSnapshots(transaction: Tx, volumeId: string): Promise<void> {
  if (await hasSnapshots(transaction, volumeId))
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volumeId} has snapshots: restore into a new volume instead.`,
    });
}
