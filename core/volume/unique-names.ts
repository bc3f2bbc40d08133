/** Lets a client repeat a creation whose answer was lost, without getting a second resource. */
import { findRows } from '#core/state';
import { flagOf } from './caller.ts';
import type { Tx } from './database.ts';
import { volumeFailure } from './failures.ts';
import type { VolumeRow } from './tables.ts';

/** A scheduler hint of a volume, and a metadata key of a snapshot. */
export const uniqueName = 'pileus:unique-name';

/** `isWanted` is the request's flag. Volumes that are deleted but restorable do not count. */
export async function refuseTakenName(
  transaction: Tx,
  table: 'volume' | 'volume_snapshot',
  { name, project_id }: Pick<VolumeRow, 'name' | 'project_id'>,
  isWanted: unknown,
): Promise<void> {
  if (!flagOf(isWanted, uniqueName) || name === null) return;
  const rows = await findRows(transaction, table, { name, project_id });
  const other = rows.find((row) => row.operation_kind !== 'volume.discard' || !row.operation_id);
  if (other === undefined) return;
  throw volumeFailure('refused-conflict', {
    why: `${table === 'volume' ? 'Volume' : 'Snapshot'} ${other.id} already has the name ${name}. Use it, or choose another name.`,
  });
}
