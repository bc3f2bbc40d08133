/** Row lookups for requests. A row that the caller may not see is reported as missing. */
import { updateRows } from '#core/state';
import { isVisible, parameter, type Request } from './caller.ts';
import type { VolumeCore } from './core.ts';
import type { Db, Tx } from './database.ts';
import { notFound } from './failures.ts';
import type {
  AttachmentRow,
  BackupRow,
  GroupRow,
  GroupSnapshotRow,
  SnapshotRow,
  TypeRow,
  VolumeRow,
  VolumeTables,
} from './tables.ts';

export type Reader = Db | Tx;

interface Owned {
  readonly volume: VolumeRow;
  readonly volume_snapshot: SnapshotRow;
  readonly volume_backup: BackupRow;
  readonly volume_attachment: AttachmentRow;
  readonly volume_group: GroupRow;
  readonly volume_group_snapshot: GroupSnapshotRow;
}

const labels: Readonly<Record<keyof Owned, string>> = {
  volume: 'Volume',
  volume_snapshot: 'Snapshot',
  volume_backup: 'Backup',
  volume_attachment: 'Volume attachment could not be found with filter: attachment_id =',
  volume_group: 'Group',
  volume_group_snapshot: 'GroupSnapshot',
};

/** Ignores the caller's project. */
export async function findRow<T extends keyof Owned>(
  db: Reader,
  table: T,
  id: string,
): Promise<Owned[T] | undefined> {
  // Kysely cannot infer that a generic table has the columns that all six share.
  const query = (db as Db)
    .selectFrom(table as 'volume')
    .selectAll()
    .where('id', '=', id);
  return (await query.executeTakeFirst()) as Owned[T] | undefined;
}

/** A missing row and another project's row return the same 404. */
export async function visibleRow<T extends keyof Owned>(
  db: Reader,
  request: Request,
  table: T,
  id: string,
): Promise<Owned[T]> {
  const row = await findRow(db, table, id);
  if (row === undefined || !isVisible(request, row)) throw notFound(labels[table], id);
  return row;
}

export function targetOf<T extends keyof Owned>(db: Db, table: T, name: string) {
  return async (request: Request) => {
    const row = await visibleRow(db, request, table, parameter(request, name));
    return { project_id: row.project_id };
  };
}

export type OperatedTable =
  'volume' | 'volume_snapshot' | 'volume_backup' | 'volume_group' | 'volume_group_snapshot';

/** Updates the operation columns. With `operationId`, only if that operation holds the row. */
export async function setOperationColumns(
  transaction: Tx,
  table: OperatedTable,
  id: string,
  change: Partial<
    Pick<
      VolumeTables['volume'],
      'made' | 'operation_id' | 'operation_kind' | 'failure' | 'said_status'
    >
  >,
  operationId?: string,
): Promise<void> {
  const update = transaction
    .updateTable(table as 'volume')
    .set(change)
    .where('id', '=', id);
  await (operationId === undefined
    ? update
    : update.where('operation_id', '=', operationId)
  ).execute();
}

/** The columns of a new row that has no operation yet. */
export function newRowColumns(nowUs: number, made: 0 | 1) {
  const idle = { operation_id: null, operation_kind: null, failure: null };
  return { created_at_us: nowUs, updated_at_us: nowUs, made, ...idle };
}

/** The columns of a volume that has no source, metadata or group. */
export const blankVolumeColumns = {
  bootable: 0,
  readonly: 0,
  metadata_json: '{}',
  image_metadata_json: '{}',
  snapshot_id: null,
  source_volid: null,
  group_id: null,
};

/** Changes a row and its `updated_at_us`. */
export async function touchRow<
  T extends 'volume' | 'volume_snapshot' | 'volume_backup' | 'volume_type',
>(
  { clock }: VolumeCore,
  db: Reader,
  table: T,
  id: string,
  change: Partial<VolumeTables[T]>,
): Promise<void> {
  await updateRows(db, table as 'volume', { id }, { ...change, updated_at_us: clock.nowUs() });
}

export async function hasSnapshots(db: Pick<Tx, 'selectFrom'>, volumeId: string): Promise<boolean> {
  const snapshots = db.selectFrom('volume_snapshot').select('id').where('volume_id', '=', volumeId);
  return (await snapshots.executeTakeFirst()) !== undefined;
}

export const requireType = (db: Reader, id: string): Promise<TypeRow> =>
  db.selectFrom('volume_type').selectAll().where('id', '=', id).executeTakeFirstOrThrow();
