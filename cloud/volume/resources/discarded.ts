/**
 * Deleted volumes that can be restored. Each belongs to an operation that waits until its time is up and then deletes it; cancelling that
 * operation is restoring the volume.
 */
import { isFailure } from '#common';
import type { Tx, VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import { holdAgain } from '../quotas.ts';
import { setWorked } from '../rows.ts';
import type { VolumeRow } from '../tables.ts';

const keeperOf = ({ operation_id, operation_kind }: VolumeRow): string | undefined =>
  operation_kind === 'volume.discard' ? (operation_id ?? undefined) : undefined;

export async function restoreVolume(core: VolumeCore, volume: VolumeRow): Promise<void> {
  const operationId = keeperOf(volume);
  if (operationId === undefined)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} has not been deleted so that it can be restored.`,
    });
  await core.change((transaction) => holdAgain(core, transaction, volume.id));
  await core.operations.cancel(operationId);
}

/** Takes a volume from the operation that keeps it, for whoever deletes it at once. */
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
    // Its time was up just now: it deletes the volume as well.
    if (!isFailure(error, 'conflict')) throw error;
  }
}
