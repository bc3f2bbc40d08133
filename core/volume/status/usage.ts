/** Usage records of volumes, snapshots and backups, updated in each changing transaction. */
import {
  type ExistingResource,
  endUsage,
  type Labels,
  type ListExistingResources,
  labelUsage,
  relabelUsage,
  setUsage,
  type UsageFacts,
} from '#core/usage';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import type { Reader } from '../rows.ts';
import type { VolumeTables } from '../tables.ts';

export type VolumeUsageKind = 'volume' | 'snapshot' | 'backup';

/** Call this after the row was inserted, updated or deleted. */
export async function recordVolumeUsage(
  core: Pick<VolumeCore, 'clock'>,
  transaction: Tx,
  kind: VolumeUsageKind,
  id: string,
): Promise<void> {
  const atUs = core.clock.latestUs();
  const [row] = await usedRows(transaction, kind, { id });
  if (row === undefined) return await endUsage(transaction, { kind, id }, atUs);
  await setUsage(transaction, { kind, ...row }, row.facts, atUs);
  await labelUsage(transaction, { kind, ...row }, row.labels);
}

/** Call this after a change of the metadata, by which costs are attributed. */
export async function relabel(transaction: Tx, kind: VolumeUsageKind, id: string): Promise<void> {
  const [row] = await usedRows(transaction, kind, { id });
  if (row !== undefined) await relabelUsage(transaction, { kind, ...row }, row.labels);
}

/** Lists the existing resources when usage recording first starts. */
export const currentVolumeUsage =
  (kind: VolumeUsageKind): ListExistingResources =>
  (db, afterId) =>
    usedRows(db.$extendTables<VolumeTables>(), kind, { afterId });

async function usedRows(
  db: Reader,
  kind: VolumeUsageKind,
  which: { readonly id: string } | { readonly afterId: string },
): Promise<Used[]> {
  const [operator, id] =
    'id' in which ? (['=', which.id] as const) : (['>', which.afterId] as const);
  if (kind === 'volume') {
    const rows = await db
      .selectFrom('volume')
      .innerJoin('volume_type', 'volume_type.id', 'volume.type_id')
      .select(['volume.id', 'volume.project_id', 'volume.size_gib', 'volume.metadata_json'])
      .select('volume_type.name as type')
      .where('volume.id', operator, id)
      .orderBy('volume.id')
      .limit(500)
      .execute();
    return rows.map(({ type, ...row }) => used(row, { type }));
  }
  if (kind === 'snapshot') {
    const rows = await db
      .selectFrom('volume_snapshot')
      .select(['id', 'project_id', 'size_gib', 'metadata_json'])
      .where('id', operator, id)
      .orderBy('id')
      .limit(500)
      .execute();
    return rows.map((row) => used(row, {}));
  }
  const rows = await db
    .selectFrom('volume_backup')
    .select(['id', 'project_id', 'size_gib', 'metadata_json', 'parent_id'])
    .where('id', operator, id)
    .orderBy('id')
    .limit(500)
    .execute();
  return rows.map(({ parent_id, ...row }) => used(row, { incremental: parent_id !== null }));
}

type Used = ExistingResource & { readonly labels: Labels };

interface Row {
  readonly id: string;
  readonly project_id: string;
  readonly size_gib: number;
  readonly metadata_json: string;
}

const used = (row: Row, more: UsageFacts): Used => ({
  id: row.id,
  projectId: row.project_id,
  facts: { size_gib: row.size_gib, ...more },
  labels: JSON.parse(row.metadata_json) as Labels,
});
