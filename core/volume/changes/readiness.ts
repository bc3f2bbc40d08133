/** Whether other work on a volume is in the way of a change. */
import { Failure } from '#common';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import type { VolumeRow } from '../tables.ts';
import { volumeDetailsOf } from '../volume-details.ts';

/** A backup or an upload reads a snapshot, so it is not in the way of an export or a snapshot. */
export async function refuseChanging(transaction: Tx, volume: VolumeRow): Promise<void> {
  const { status, transferring } = await volumeDetailsOf(transaction, volume);
  const isIdle = volume.operation_id === null || ['backing-up', 'uploading'].includes(status);
  if (isIdle && volume.made === 1 && !transferring) return;
  const message = `Volume ${volume.id} is ${status}. Retry when it is available`;
  throw new Failure('conflict', 'volume-not-ready', message);
}

/** Refuses while a volume is being created from this source. */
export async function refuseWhileCloning(
  transaction: Pick<Tx, 'selectFrom'>,
  column: 'source_volid' | 'snapshot_id',
  id: string,
): Promise<void> {
  const copy = await transaction
    .selectFrom('volume')
    .select('id')
    .where(column, '=', id)
    .where('made', '=', 0)
    .where('operation_id', 'is not', null)
    .executeTakeFirst();
  if (copy !== undefined)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${copy.id} is being created from ${id}. Retry when it is available.`,
    });
}
