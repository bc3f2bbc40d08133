/** The rules for taking and deleting snapshots, for every API and command, and for schedules. */
import { findRows } from '#core/state';
import { callerOf } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { isOperator } from '../operator/parts.ts';
import { quotaClaimOf, snapshotAmounts } from '../quotas.ts';
import { refuseFrozen } from '../resources/frozen.ts';
import { findRow, newRowColumns, type Reader } from '../rows.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import { snapshotStatus } from '../status/status.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { SnapshotRow, VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { beginSnapshots } from '../workflows/snapshots.ts';
import { refuseChanging, refuseWhileCloning } from './readiness.ts';

type SnapshotFields = Pick<
  SnapshotRow,
  'name' | 'description' | 'metadata_json' | 'group_snapshot_id' | 'scheduled'
>;

interface Taking {
  readonly volumes: readonly VolumeRow[];
  readonly fields: SnapshotFields;
  /** A retained time, in place of the present. */
  readonly atMs?: number;
}

/** Starts one operation, which takes a snapshot of each volume at the same moment. */
export async function takeSnapshots(
  core: VolumeCore,
  transaction: Tx,
  by: Requester,
  { volumes, fields, ...when }: Taking,
): Promise<{ readonly rows: SnapshotRow[]; readonly operationId: string }> {
  const rows: SnapshotRow[] = [];
  for (const volume of volumes) {
    await refuseChanging(transaction, volume);
    rows.push(await writeSnapshot(core, transaction, by, volume, fields));
  }
  // The engine accepts fewer names than the API, and needs the names only for a recovery.
  const named = (isOperator(by) || fields.scheduled === 1) && { name: fields.name ?? '' };
  const operationId = await beginSnapshots(core, transaction, by, { rows, ...named, ...when });
  return { rows, operationId };
}

/** Reserves the quota and inserts the row. The caller starts the operation. */
export async function writeSnapshot(
  core: VolumeCore,
  transaction: Tx,
  request: Requester,
  volume: VolumeRow,
  more: SnapshotFields,
): Promise<SnapshotRow> {
  await refuseFrozen(core, transaction);
  refuseMirror(volume);
  const row: SnapshotRow = {
    id: core.newId(),
    volume_id: volume.id,
    project_id: volume.project_id,
    user_id: callerOf(request).userId,
    size_gib: volume.size_gib,
    ...more,
    ...newRowColumns(core.clock.nowUs(), 0),
  };
  const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), row);
  await quotaClaimOf(request)(core, transaction, volume.project_id, row.id, amounts);
  await transaction.insertInto('volume_snapshot').values(row).execute();
  await recordVolumeUsage(core, transaction, 'snapshot', row.id);
  return row;
}

export async function beginSnapshotDelete(
  core: VolumeCore,
  transaction: Tx,
  request: Requester,
  row: SnapshotRow,
  force = false,
): Promise<string> {
  await refuseFrozen(core, transaction);
  const deletable = ['available', 'error', 'error_deleting'].includes(snapshotStatus(row));
  if (row.operation_id !== null || !(deletable || force))
    throw volumeFailure('invalid-snapshot', {
      why: 'Snapshot status must be available or error.',
    });
  await refuseWhileCloning(transaction, 'snapshot_id', row.id);
  await refuseWhileRead(transaction, row);
  await refuseWhileExported(transaction, row.volume_id, row.id);
  if (row.group_snapshot_id !== null)
    throw volumeFailure('invalid-snapshot', {
      why: `Snapshot is part of group snapshot ${row.group_snapshot_id}. Delete the group snapshot instead.`,
    });
  return await beginRowOperation(core, transaction, request, {
    table: 'volume_snapshot',
    id: row.id,
    kind: 'snapshot.delete',
    input: { snapshotId: row.id, volumeId: row.volume_id },
    projectId: row.project_id,
  });
}

export async function refuseWhileExported(db: Reader, volumeId: string, id: string): Promise<void> {
  const own = { volume_id: volumeId, export_snapshot: id };
  const [exported] = await findRows(db, 'volume_attachment', own);
  if (exported !== undefined)
    throw volumeFailure('invalid-snapshot', {
      why: `Snapshot ${id} is exported as ${exported.export_name}. Remove that export of volume ${volumeId} first.`,
    });
}

/** A revert and a backup read the snapshot, but their operations hold only the volume's row. */
async function refuseWhileRead(transaction: Tx, { id, volume_id }: SnapshotRow): Promise<void> {
  const volume = await findRow(transaction, 'volume', volume_id);
  if (volume === undefined || volume.operation_id === null) return;
  const backup = await transaction
    .selectFrom('volume_backup')
    .select('id')
    .where('volume_id', '=', volume_id)
    .where('snapshot_id', '=', id)
    .where('operation_id', '=', volume.operation_id)
    .where('made', '=', 0)
    .executeTakeFirst();
  if (backup !== undefined || volume.operation_kind === 'volume.revert')
    throw volumeFailure('invalid-snapshot', {
      why: `Snapshot ${id} cannot be deleted during a revert or a backup of volume ${volume_id}. Retry when it has finished.`,
    });
}
