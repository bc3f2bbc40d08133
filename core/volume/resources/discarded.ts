/**
 * Deleted volumes that can be restored. An operation holds each volume's row, and deletes the
 * volume at the deadline if the operation still holds the row. Restoring takes the row from that
 * operation.
 */

import { isFailure } from '#common';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { notFound, volumeFailure } from '../failures.ts';
import { reinstateVolumeQuota } from '../quotas.ts';
import { findRow, setOperationColumns } from '../rows.ts';
import { resumeShare } from '../shares/share-rules.ts';
import type { VolumeRow } from '../tables.ts';
import { keptUntilUs, renameIfTaken } from '../workflows/delete-volume.ts';

const keeperOf = ({ operation_id, operation_kind }: VolumeRow): string | undefined =>
  operation_kind === 'volume.discard' ? (operation_id ?? undefined) : undefined;

/** Undefined unless the volume is deleted and can be restored. */
export async function findKeptUntilUs(core: VolumeCore, row: VolumeRow) {
  const id = keeperOf(row);
  const operation = id === undefined ? undefined : await core.operations.find(id);
  return operation && keptUntilUs(core, operation, await core.operations.findInput(operation.id));
}

export async function restoreVolume(core: VolumeCore, { id }: VolumeRow): Promise<void> {
  const keeper = await core.change(async (transaction) => {
    const row = await findRow(transaction, 'volume', id);
    if (row === undefined) throw notFound('Volume', id);
    const { operationId } = await releaseDiscarded(transaction, row);
    if (operationId === undefined)
      throw volumeFailure('invalid-volume', {
        why: `Volume ${id} is not restorable. List the restorable volumes with the filter status=deleted.`,
      });
    await reinstateVolumeQuota(core, transaction, id);
    await renameIfTaken(core, transaction, row);
    await resumeShare(transaction, row);
    return operationId;
  });
  await core.shares.start();
  await cancelDeferredDeletion(core, keeper);
}

/** Takes the volume's row from the operation that would delete it. */
export async function releaseDiscarded(
  transaction: Tx,
  row: VolumeRow,
): Promise<{ readonly row: VolumeRow; readonly operationId?: string }> {
  const operationId = keeperOf(row);
  if (operationId === undefined) return { row };
  const free = { operation_id: null, operation_kind: null };
  await setOperationColumns(transaction, 'volume', row.id, free, operationId);
  return { row: { ...row, ...free }, operationId };
}

export async function cancelDeferredDeletion(core: VolumeCore, operationId: string): Promise<void> {
  try {
    await core.operations.cancel(operationId);
  } catch (error) {
    // The deadline has just passed. The operation finds that it no longer holds the row.
    if (!isFailure(error, 'conflict')) throw error;
  }
}
