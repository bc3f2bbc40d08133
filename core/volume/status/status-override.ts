/**
 * `os-reset_status`: an administrator's override of the computed status. It applies until the next
 * operation or reset. `available` removes the override and clears the last failure.
 */
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { type OperatedTable, setOperationColumns } from '../rows.ts';

const forAll = ['error', 'available', 'creating', 'deleting', 'error_deleting'];

const statuses: Readonly<Record<OperatedTable, readonly string[]>> = {
  volume: [
    ...forAll,
    ...[
      'error_managing',
      'managing',
      'attaching',
      'in-use',
      'detaching',
      'maintenance',
      'reserved',
    ],
    ...['restoring-backup', 'error_restoring', 'awaiting-transfer', 'backing-up', 'downloading'],
    ...['error_backing-up', 'error_extending', 'uploading', 'retyping', 'extending'],
  ],
  volume_snapshot: [...forAll, ...['deleted', 'updating', 'unmanaging', 'backing-up', 'restoring']],
  volume_backup: ['available', 'error'],
  volume_group: [...forAll, 'deleted', 'updating', 'in-use'],
  volume_group_snapshot: [...forAll, 'deleted', 'updating'],
};

const labels: Readonly<Record<OperatedTable, string>> = {
  volume: 'Volume',
  volume_snapshot: 'Snapshot',
  volume_backup: 'Backup',
  volume_group: 'Group',
  volume_group_snapshot: 'Group snapshot',
};

/** Normalizes the status, and rejects an unknown status. */
export function parseStatusOverride(table: OperatedTable, input: unknown): string {
  const status = typeof input === 'string' ? input.trim().toLowerCase() : '';
  if (statuses[table].includes(status)) return status;
  throw volumeFailure('invalid-input', {
    why: `${labels[table]} status: ${String(input).slice(0, 64)} is invalid, valid statuses are: ${statuses[table].join(', ')}.`,
  });
}

export async function overrideStatus(
  transaction: Tx,
  table: OperatedTable,
  id: string,
  input: unknown,
): Promise<void> {
  const status = parseStatusOverride(table, input);
  const override =
    status === 'available' ? { failure: null, said_status: null } : { said_status: status };
  await setOperationColumns(transaction, table, id, override);
}
