/** Finds a live row that names a blob. Fixtures and the simulator ask at every deletion of one. */
import type { StoredRow } from '#quorum';
import { blobsOf } from '../rows/object-row.ts';
import { heldTable, objectTable, partTable, uploadTable, versionTable } from '../rows/tables.ts';
import { partBlobs } from '../uploads/upload-rows.ts';

export interface PlacedRow {
  readonly table: string;
  readonly partition: string;
  readonly row: StoredRow;
}

const referring = new Set([objectTable, versionTable, heldTable, partTable]);
const named = new WeakMap<Buffer, ReadonlySet<string>>();

/** Describes the first such row. A part is live while its upload's row exists. */
export function findLiveReference(id: string, rows: () => Iterable<PlacedRow>): string | undefined {
  for (const { table, partition, row } of rows()) {
    if (!referring.has(table) || !idsOf(table, row).has(id)) continue;
    if (table !== partTable || hasUpload(partition, rows()))
      return `${table} ${partition} ${JSON.stringify(row.sort)}`;
  }
  return undefined;
}

function idsOf(table: string, row: StoredRow): ReadonlySet<string> {
  const ids =
    named.get(row.meta) ??
    new Set((table === partTable ? partBlobs(row.meta) : blobsOf(row)).map(({ id }) => id));
  named.set(row.meta, ids);
  return ids;
}

function hasUpload(uploadId: string, rows: Iterable<PlacedRow>): boolean {
  for (const { table, row } of rows)
    if (table === uploadTable && row.sort.endsWith(`\0${uploadId}`)) return true;
  return false;
}
