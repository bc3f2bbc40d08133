/** Begins a full backup, or an incremental one on top of the volume's newest backup. */
import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import { closedObject } from '#core/api';
import { findRows } from '#core/state';
import { backupAttributesOf } from '../../backed-up-volume.ts';
import { callerOf, flagOf, type Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { backupAmounts, reserveVolumeQuota } from '../../quotas.ts';
import { newRowColumns, visibleRow } from '../../rows.ts';
import { beginRowOperation, lockRowForOperation } from '../../status/operations.ts';
import { snapshotStatus } from '../../status/status.ts';
import { recordVolumeUsage } from '../../status/usage.ts';
import type { BackupRow, VolumeRow } from '../../tables.ts';
import { atLeast } from '../../versions.ts';
import { volumeDetailsOf } from '../../volume-details.ts';

export const createBackupBody = closedObject({
  backup: closedObject({
    volume_id: fields.uuid,
    container: fields.optional(Type.String({ maxLength: 255, pattern: '^[^/]*$' })),
    ...fields.described,
    incremental: Type.Optional(fields.flagOrNull),
    force: Type.Optional(fields.flagOrNull),
    snapshot_id: fields.optional(fields.uuid),
    metadata: fields.optional(fields.metadata),
    availability_zone: fields.optional(fields.text),
  }),
});
type BackupSpec = Static<typeof createBackupBody>['backup'];

export async function beginBackup(
  core: VolumeCore,
  request: Request,
  spec: BackupSpec,
): Promise<BackupRow> {
  const force = flagOf(spec.force, 'force');
  const first = await visibleRow(core.db, request, 'volume', spec.volume_id);
  if (spec.container) checkBackupContainer(core, first.project_id, spec.container);
  return await core.changeOf(first.project_id, async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', spec.volume_id);
    const { status } = await volumeDetailsOf(transaction, volume);
    const fromSnapshot = spec.snapshot_id !== undefined && spec.snapshot_id !== null;
    if (status !== 'available' && !(status === 'in-use' && (force || fromSnapshot)))
      throw volumeFailure('invalid-volume', {
        why: `Backing up an in-use volume must use the force flag. Volume ${volume.id} is ${status}.`,
      });
    const snapshot = await snapshotOf(transaction, request, volume.id, spec.snapshot_id);
    const parent = flagOf(spec.incremental, 'incremental')
      ? await parentOf(transaction, volume.id, volume.project_id)
      : undefined;
    // An incremental backup must be in its parent's container.
    const container = spec.container || (parent?.container ?? core.settings.backupContainer);
    if (!spec.container) checkBackupContainer(core, volume.project_id, container);
    await refuseWithoutPassphrase(core, transaction, volume, container);
    const now = core.clock.nowUs();
    const id = core.newId();
    const row: BackupRow = {
      id,
      volume_id: volume.id,
      project_id: volume.project_id,
      user_id: callerOf(request).userId,
      name: fields.trimmed(spec.name),
      description: fields.trimmed(spec.description),
      size_gib: snapshot?.size_gib ?? volume.size_gib,
      container,
      parent_id: parent?.id ?? null,
      snapshot_id: snapshot?.id ?? null,
      pin_id: id,
      metadata_json: JSON.stringify(
        (atLeast(request, 'backupMetadata') ? spec.metadata : null) ?? {},
      ),
      record_json: null,
      encryption_key_id: volume.encryption_key_id,
      volume_json: backupAttributesOf(volume),
      zone: core.settings.zone,
      data_at_us: snapshot?.created_at_us ?? now,
      ...newRowColumns(now, 0),
    };
    if (parent !== undefined && parent.container !== row.container)
      throw volumeFailure('invalid-backup', {
        why: `the parent backup is stored in container ${parent.container}. Use that container, or create a full backup.`,
      });
    await reserveVolumeQuota(core, transaction, row.project_id, id, backupAmounts(row.size_gib));
    await transaction.insertInto('volume_backup').values(row).execute();
    await recordVolumeUsage(core, transaction, 'backup', row.id);
    const operationId = await beginRowOperation(core, transaction, request, {
      table: 'volume_backup',
      id,
      kind: 'backup.create',
      input: { backupId: id, volumeId: volume.id },
      projectId: row.project_id,
    });
    // The backup reads the pin, so a guest can keep writing.
    await lockRowForOperation(transaction, 'volume', volume.id, operationId, 'volume.backup');
    return { ...row, operation_id: operationId, operation_kind: 'backup.create' };
  });
}

export function checkBackupContainer(core: VolumeCore, projectId: string, container: string): void {
  try {
    core.backups.check(projectId, container);
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    throw volumeFailure(
      'invalid-input',
      { why: `container ${container}: ${error.message}` },
      error,
    );
  }
}

/**
 * A volume that has backups there keeps getting new backups there, since a timer may be asking for
 * them.
 */
async function refuseWithoutPassphrase(
  core: VolumeCore,
  transaction: Tx,
  { id, encryption_key_id: keyId }: VolumeRow,
  container: string,
): Promise<void> {
  const target = keyId === null ? undefined : core.backups.findTarget(container);
  if (target === undefined || target.passphrase !== undefined) return;
  const own = { volume_id: id, container, made: 1 };
  const earlier = await findRows(transaction, 'volume_backup', own, ['encryption_key_id']);
  if (earlier.some((one) => one.encryption_key_id !== null)) return;
  throw volumeFailure('invalid-backup', {
    why: `volume ${id} is encrypted, and the target of ${container} has no passphrase, so the backup would be lost with this cloud's keys. Ask the operator to give that target a passphrase in backup-targets.yaml.`,
  });
}

async function snapshotOf(
  transaction: Tx,
  request: Request,
  volumeId: string,
  id: string | null | undefined,
) {
  if (id === undefined || id === null) return undefined;
  const snapshot = await visibleRow(transaction, request, 'volume_snapshot', id);
  if (snapshot.volume_id !== volumeId)
    throw volumeFailure('invalid-snapshot', {
      why: `Snapshot ${id} does not belong to volume ${volumeId}. Choose one of its snapshots.`,
    });
  if (snapshotStatus(snapshot) !== 'available')
    throw volumeFailure('invalid-snapshot', {
      why: 'Snapshot to be backed up must be available.',
    });
  return snapshot;
}

/** The volume's newest backup that still has its pin and is not being deleted. */
async function parentOf(transaction: Tx, volumeId: string, projectId: string): Promise<BackupRow> {
  const newest = await transaction
    .selectFrom('volume_backup')
    .leftJoin('volume_snapshot', 'volume_snapshot.id', 'volume_backup.snapshot_id')
    .selectAll('volume_backup')
    .where('volume_backup.volume_id', '=', volumeId)
    .where('volume_backup.project_id', '=', projectId)
    .where('volume_backup.made', '=', 1)
    .where('pin_id', '<>', '')
    .where((where) =>
      where.or([
        where('volume_backup.operation_kind', 'is', null),
        where('volume_backup.operation_kind', '<>', 'backup.delete'),
      ]),
    )
    // The pin of a snapshot's backup is that snapshot, which the user may have deleted.
    .where((where) =>
      where.or([
        where('volume_backup.snapshot_id', 'is', null),
        where('volume_snapshot.id', 'is not', null),
      ]),
    )
    .orderBy('data_at_us', 'desc')
    .executeTakeFirst();
  if (newest === undefined)
    throw volumeFailure('invalid-backup', {
      why: 'No backups available to do an incremental backup.',
    });
  return newest;
}
