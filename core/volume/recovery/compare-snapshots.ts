/** Compares a volume's snapshots, including the pins for incremental backups. */
import type { Difference, Differences } from '#core/operations';
import { findRows, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { isUuid } from '../fields.ts';
import { isMirrorPin } from '../mirrors/mirror-rules.ts';
import { countExisting, snapshotAmounts } from '../quotas.ts';
import { findRow, newRowColumns } from '../rows.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { SnapshotRow, VolumeRow } from '../tables.ts';
import { isUndoPoint } from '../undo-points.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { isCommandPin } from '../workflows/delete-volume.ts';
import {
  type Comparison,
  gibOf,
  missingData,
  quotedNamePrefix,
  type VolumeStore,
} from './comparison.ts';

type StoredSnapshot = Awaited<ReturnType<VolumeStore['listSnapshots']>>[number];

export async function* compareSnapshots(
  { core, store, inUse }: Comparison,
  volume: VolumeRow,
): Differences {
  // Rows are read before and after the storage, so a running request is not seen as a difference.
  const before = await rowsOf(core, volume.id);
  const stored = await store.listSnapshots(volume.id);
  const after = await rowsOf(core, volume.id);
  const storedIds = new Set(stored.map(({ id }) => id));
  const isSettled = (
    id: string,
    rows: readonly { id: string; made: number; operation_id: string | null }[],
  ) => rows.some((row) => row.id === id && row.made === 1 && row.operation_id === null);
  for (const row of before.snapshots)
    if (!storedIds.has(row.id) && row.made === 1 && isSettled(row.id, after.snapshots))
      yield missingData(core, 'volume_snapshot', row, { snapshotId: row.id, volumeId: volume.id });
  for (const { id, pin_id, made, snapshot_id } of before.backups)
    if (
      snapshot_id === null &&
      made === 1 &&
      !storedIds.has(pin_id) &&
      isSettled(id, after.backups)
    )
      yield missingPin(core, volume, id);
  const known = new Set(
    [before, after].flatMap(({ snapshots, backups }) => [
      // An uncreated row without an operation is left from a creation that was held and cancelled.
      ...snapshots.filter((row) => row.made === 1 || row.operation_id !== null).map(({ id }) => id),
      ...backups.map(({ pin_id }) => pin_id),
    ]),
  );
  const { operation_id: operationId } = (await findRow(core.db, 'volume', volume.id)) ?? {};
  for (const snapshot of stored) {
    if ([isMirrorPin, isCommandPin, isUndoPoint].some((hasNoRow) => hasNoRow(snapshot.id)))
      continue;
    if (known.has(snapshot.id) || inUse.has(snapshot.id) || snapshot.id === operationId) continue;
    // The pin of a backup that could not be adopted yet is listed with that backup.
    if ((await core.backupCatalog?.find(snapshot.id)) === undefined)
      yield unknownSnapshot(core, volume, snapshot);
  }
}

async function rowsOf({ db }: VolumeCore, volumeId: string) {
  return {
    snapshots: await findRows(db, 'volume_snapshot', { volume_id: volumeId }),
    backups: await db
      .selectFrom('volume_backup')
      .select(['id', 'pin_id', 'snapshot_id', 'made', 'operation_id'])
      .where('volume_id', '=', volumeId)
      .where('pin_id', '<>', '')
      .execute(),
  };
}

function missingPin(core: VolumeCore, volume: VolumeRow, id: string): Difference {
  return {
    resource: 'backup',
    id,
    projectId: volume.project_id,
    kind: 'changed',
    detail: `has lost its reference snapshot on volume ${volume.id}`,
    repair: async () => {
      await updateRows(core.db, 'volume_backup', { id }, { pin_id: '' });
      return 'no incremental backup will be based on it';
    },
  };
}

function unknownSnapshot(
  core: VolumeCore,
  volume: VolumeRow,
  snapshot: StoredSnapshot,
): Difference {
  const { id } = snapshot;
  const adopt = isUuid(id) ? () => adoptSnapshot(core, volume, snapshot) : undefined;
  return {
    resource: 'snapshot',
    id,
    projectId: volume.project_id,
    kind: 'unknown',
    detail: `${quotedNamePrefix(snapshot.name)}of volume ${volume.id} is not in the database`,
    repair: adopt,
    adopt,
    delete: async () => {
      await core.engine.deleteSnapshot(volume.id, id);
      return 'deleted';
    },
  };
}

async function adoptSnapshot(
  core: VolumeCore,
  volume: VolumeRow,
  snapshot: StoredSnapshot,
): Promise<string> {
  const row: SnapshotRow = {
    id: snapshot.id,
    volume_id: volume.id,
    project_id: volume.project_id,
    user_id: volume.user_id,
    name: snapshot.name || null,
    description: 'Found after a restore of the control plane',
    size_gib: gibOf(snapshot.sizeBytes),
    metadata_json: '{}',
    group_snapshot_id: null,
    ...newRowColumns(core.clock.nowUs(), 1),
    created_at_us: snapshot.createdUs,
  };
  await core.changeOf(row.project_id, async (transaction) => {
    const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), row);
    await countExisting(core, transaction, row.project_id, row.id, amounts);
    await transaction
      .insertInto('volume_snapshot')
      .values(row)
      .onConflict((conflict) => conflict.column('id').doUpdateSet({ made: 1, failure: null }))
      .execute();
    await recordVolumeUsage(core, transaction, 'snapshot', row.id);
  });
  return `added to project ${row.project_id}`;
}
