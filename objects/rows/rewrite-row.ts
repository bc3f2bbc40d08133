/** Rewrites a row to supersede an unacknowledged write that a single replica may hold. */
import { Buffer } from 'node:buffer';
import type { RowRef, RowValue, StoredRow, Tables } from '#quorum';

/** Writes the row, or its tombstone, as it is under a newer version. Returns the row. */
export async function rewriteRow(tables: Tables, ref: RowRef): Promise<StoredRow | undefined> {
  let stored: StoredRow | undefined;
  await tables.update(
    ref,
    (present) => {
      stored = present;
      return present === undefined ? 'delete-again' : sameValue(present);
    },
    { frees: true },
  );
  return stored;
}

function sameValue({ meta, bytes, body = Buffer.alloc(0) }: StoredRow): RowValue {
  return { meta, bytes, body };
}
