/**
 * Deleted volumes that can be restored. Each belongs to an operation that waits until its time is up and then deletes it. Restoring takes the volume's
 * row from that operation, which deletes only a volume whose row it still has.
 */
import { isFailure } from '#common';
import type { Tx, VolumeCore } from '../core.ts';
import { notFound, volumeFailure } from '../failures.ts';
import { holdAgain } from '../quotas.ts';
import { findRow, setWorked } from '../rows.ts';
import type { VolumeRow } from '../tables.ts';

const keeperOf = ({ operation_id, operation_kind }: VolumeRow): string | undefined =>
  operation_kind === 'volume.discard' ? (operation_id ?? undefined) : undefined;

export async function restoreVolume(core: VolumeCore, { id }: VolumeRow): Promise<void> {
  const keeper = await core.change(async (transaction) => {
    const row = await findRow(transaction, 'volume', id);
    if (row === undefined) throw notFound('Volume', id);
    const { operationId } = await releaseKept(transaction, row);
    if (operationId === undefined)
      throw volumeFailure('invalid-volume', {
        why: `Volume ${id} is not restorable. List the restorable volumes with the filter status=deleted.`,
      });
    await holdAgain(core, transaction, id);
    return operationId;
  });
  await endKeeping(core, keeper);
}

/** Takes a volume from the operation that keeps it. */
export async function releaseKept(
  transaction: Tx,
  row: VolumeRow,
): Promise<{ readonly row: VolumeRow; readonly operationId?: string }> {
  const operationId = keeperOf(row);
  if (operationId === undefined) return { row };
  const free = { operation_id: null, operation_kind: null };
  await setWorked(transaction, 'volume', row.id, free, operationId);
  return { row: { ...row, ...free }, operationId };
}

export async function endKeeping(core: VolumeCore, operationId: string): Promise<void> {
  try {
    await core.operations.cancel(operationId);
  } catch (error) {
    // Its time was up just now: it finds that the volume is no longer its own.
    if (!isFailure(error, 'conflict')) throw error;
  }
}
