/** Finds a live row that names a blob. Fixtures and the simulator ask at every deletion of one. */
import type { StoredRow } from '#quorum';
import { noVersion } from '#wire';
import { blobsOf } from '../rows/object-row.ts';
import { heldTable, objectTable, partTable, uploadTable, versionTable } from '../rows/tables.ts';
import { partBlobs } from '../uploads/part-blobs.ts';

export interface PlacedRow {
  readonly table: string;
  readonly partition: string;
  readonly row: StoredRow;
}

const referring = new Set([objectTable, versionTable, heldTable, partTable]);
const none = new Set<string>();
const named = new WeakMap<Buffer, ReadonlySet<string>>();

/** Describes the first such row. A part is live while its upload's row exists. */
export function findLiveReference(id: string, rows: () => Iterable<PlacedRow>): string | undefined {
  for (const { table, partition, row } of rows()) {
    if (!blobsNamedBy(table, row).has(id)) continue;
    if (table !== partTable || hasUpload(partition, rows()))
      return `${table} ${partition} ${JSON.stringify(row.sort)}`;
  }
  return undefined;
}

export function blobsNamedBy(
  table: string,
  { sort, meta }: Pick<StoredRow, 'sort' | 'meta'>,
): ReadonlySet<string> {
  if (!referring.has(table)) return none;
  const row = { sort, meta, version: noVersion, bytes: 0, bodyLength: 0 };
  const ids =
    named.get(meta) ??
    new Set((table === partTable ? partBlobs(meta) : blobsOf(row)).map(({ id }) => id));
  named.set(meta, ids);
  return ids;
}

function hasUpload(uploadId: string, rows: Iterable<PlacedRow>): boolean {
  for (const { table, row } of rows)
    if (table === uploadTable && row.sort.endsWith(`\0${uploadId}`)) return true;
  return false;
}
