/** Volume rows with the attachments, type and transfer that their status and view need. */
import type { Db, Tx } from './database.ts';
import { volumeStatus } from './status/status.ts';
import type { AttachmentRow, TypeRow, VolumeRow } from './tables.ts';

/** Cinder's name for the group type of consistency groups. */
export const consistentType = 'default_cgsnapshot_type';

export interface VolumeDetails {
  readonly row: VolumeRow;
  readonly attachments: readonly AttachmentRow[];
  readonly type: TypeRow | undefined;
  readonly transferring: boolean;
  /** The volume is in a consistency group, which older clients expect in another field. */
  readonly consistent: boolean;
  readonly status: string;
}

/** The number of queries is independent of the number of volumes. */
export async function readVolumeDetails(
  db: Db | Tx,
  rows: readonly VolumeRow[],
): Promise<readonly VolumeDetails[]> {
  if (rows.length === 0) return [];
  const ids = rows.map((row) => row.id);
  const groupIds = rows.flatMap((row) => row.group_id ?? []);
  const [attachments, types, transfers, groups] = await Promise.all([
    db
      .selectFrom('volume_attachment')
      .selectAll()
      .where('volume_id', 'in', ids)
      .orderBy('created_at_us')
      .execute(),
    db
      .selectFrom('volume_type')
      .selectAll()
      .where('id', 'in', [...new Set(rows.map((row) => row.type_id))])
      .execute(),
    db.selectFrom('volume_transfer').select('volume_id').where('volume_id', 'in', ids).execute(),
    groupIds.length === 0 ? [] : consistentAmong(db, groupIds),
  ]);
  const consistent = new Set(groups.map(({ id }) => id));
  const inTransfer = new Set(transfers.map((transfer) => transfer.volume_id));
  const attachmentsOf = Map.groupBy(attachments, ({ volume_id }) => volume_id);
  return rows.map((row) => {
    const own = attachmentsOf.get(row.id) ?? [];
    const transferring = inTransfer.has(row.id);
    return {
      row,
      attachments: own,
      type: types.find((type) => type.id === row.type_id),
      transferring,
      consistent: row.group_id !== null && consistent.has(row.group_id),
      status: volumeStatus(row, own, transferring),
    };
  });
}

const consistentAmong = (db: Db | Tx, groupIds: readonly string[]) =>
  db
    .selectFrom('volume_group')
    .innerJoin('volume_group_type', 'volume_group_type.id', 'volume_group.group_type_id')
    .select('volume_group.id')
    .where('volume_group.id', 'in', groupIds)
    .where('volume_group_type.name', '=', consistentType)
    .execute();

export async function volumeDetailsOf(db: Db | Tx, row: VolumeRow): Promise<VolumeDetails> {
  const [details] = await readVolumeDetails(db, [row]);
  if (details === undefined) throw new Error('every volume row has a status');
  return details;
}
