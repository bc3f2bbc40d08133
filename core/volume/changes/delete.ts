/** The rules for deleting a volume, for Cinder, the dashboard and `pileus volume`. */
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { engineIdOf } from '../exports/export-rows.ts';
import { volumeFailure } from '../failures.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { cancelDeferredDeletion, releaseDiscarded } from '../resources/discarded.ts';
import { refuseFrozen } from '../resources/frozen.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import type { VolumeRow } from '../tables.ts';
import { type VolumeDetails, volumeDetailsOf } from '../volume-details.ts';
import { refuseOtherSnapshots } from '../workflows/delete-volume.ts';
import { refuseClients } from '../writers.ts';
import { refuseWhileCloning } from './readiness.ts';

export interface DeleteOptions {
  readonly cascade: boolean;
  /** Only for administrators. A forced deletion ignores clients, attachments and the status. */
  readonly force: boolean;
  /** The volume can be restored for `restorableMs`. */
  readonly isRestorable?: boolean;
  /** Restorable for this long, and not counted against the quota meanwhile. */
  readonly retiredMs?: number | undefined;
}

const deletable = new Set([
  'available',
  'error',
  'error_restoring',
  'error_deleting',
  'error_extending',
]);

/** `find` reads the row with the requester's rights. A restorable volume can be deleted again. */
export async function requestDelete(
  core: VolumeCore,
  by: Requester,
  find: (from: Db | Tx) => Promise<VolumeRow>,
  how: DeleteOptions,
): Promise<{ readonly operationId: string; readonly isDeferred: boolean }> {
  const { id, project_id: projectId } = await find(core.db);
  const keepMs = how.retiredMs ?? (how.isRestorable === true ? core.settings.restorableMs : 0);
  const generation = keepMs > 0 ? (await core.engine.holding(id)).generation : undefined;
  if (!how.force) await refuseClients(core, id, 'deleted');
  // A deferred deletion would find the snapshots only when its requester has gone.
  if (keepMs > 0) await refuseOtherSnapshots(core, { volumeId: id, cascade: how.cascade });
  const { operationId, earlier } = await core.changeOf(projectId, async (transaction) => {
    const { row, operationId: earlier } = await releaseDiscarded(
      transaction,
      await find(transaction),
    );
    // The earlier deletion has covered the snapshots.
    const cascade = how.cascade || earlier !== undefined;
    await refuseDeletion(core, transaction, row, { ...how, cascade });
    if (how.retiredMs !== undefined)
      await core.quotas.setAside(transaction, id, core.settings.retiredQuotaMultiple);
    const operationId = await beginRowOperation(core, transaction, by, {
      table: 'volume',
      id,
      kind: keepMs > 0 ? 'volume.discard' : 'volume.delete',
      input: {
        volumeId: id,
        cascade,
        ...(how.force && { force: true }),
        // The period is stored, so that a changed setting cannot shorten it.
        ...(keepMs > 0 && { retiredMs: keepMs, generation }),
      },
      projectId: row.project_id,
    });
    return { operationId, earlier };
  });
  if (earlier !== undefined) await cancelDeferredDeletion(core, earlier);
  return { operationId, isDeferred: keepMs > 0 };
}

/** The facts `attachment` and `snapshots` let the command line name its own remedy. */
export async function refuseDeletion(
  core: VolumeCore,
  transaction: Tx,
  row: VolumeRow,
  how: DeleteOptions,
): Promise<void> {
  await refuseFrozen(core, transaction);
  refuseMirror(row);
  const details = await volumeDetailsOf(transaction, row);
  refuseUnlessDeletable(details, how);
  await refuseWhileCloning(transaction, 'source_volid', row.id);
  const own = { volume_id: row.id };
  const snapshots = await findRows(transaction, 'volume_snapshot', own, ['id', 'operation_id']);
  if (snapshots.length > 0 && !how.cascade)
    throw volumeFailure('invalid-volume', {
      why: `Volume still has ${snapshots.length} dependent snapshots.`,
      snapshots: snapshots.length,
    });
  for (const { id } of snapshots) await refuseWhileCloning(transaction, 'snapshot_id', id);
  if (snapshots.some((snapshot) => snapshot.operation_id !== null))
    throw volumeFailure('invalid-volume', {
      why: 'Volume status must be available or error or error_restoring or error_extending or error_managing and must not have snapshots that an operation works on.',
    });
}

function refuseUnlessDeletable(details: VolumeDetails, { force }: DeleteOptions): void {
  const { row, status } = details;
  if (row.group_id !== null)
    throw volumeFailure('invalid-volume', {
      why: `Volume cannot be deleted while in group ${row.group_id}. Remove it from the group first.`,
    });
  // An export has no client while its guest is shut down, so every attachment is in the way.
  const [attachment] = details.attachments;
  if (attachment !== undefined && !force)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${row.id} is still attached, detach volume first.`,
      attachment: engineIdOf(attachment),
    });
  if (row.operation_id === null && (force || deletable.has(status))) return;
  throw volumeFailure('invalid-volume', {
    why: 'Volume status must be available or error or error_restoring or error_extending or error_managing and must not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be disassociated from snapshots after volume transfer.',
  });
}
