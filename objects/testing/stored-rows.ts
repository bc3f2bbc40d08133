/** Object rows that a test writes by hand, with exactly the references that it wants. */
import type { RowRef, Tables } from '#quorum';
import { borrowedField } from '../blobs/blob-shares.ts';
import { infoOf } from '../live-rows.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { objectValue } from '../rows/object-value.ts';
import { objectTable } from '../rows/tables.ts';

export const blobOf = (n: number) => ({ id: n.toString(16).padStart(32, '0'), length: 100 });

export const rowRefOf = (sort: string, table = objectTable): RowRef => ({
  table,
  partition: 'c',
  sort,
});

/** With a claim, it has borrowed the blobs. */
export function objectRowOf(blobs: readonly number[], claim?: string): ObjectRow {
  const body = { size: 100 * blobs.length, etag: '0'.repeat(32), kind: 'plain' } as const;
  const system = claim === undefined ? {} : { [borrowedField]: claim };
  return { info: infoOf('k', body, { system }, 0), blobs: blobs.map(blobOf) };
}

export const putObjectRow = (tables: Tables, ref: RowRef, row: ObjectRow) =>
  tables.put(ref, objectValue(row, Buffer.alloc(0)));
