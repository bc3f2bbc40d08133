/** Deletes the rows of a partition key concurrently, so that they share disk syncs. */

import { inParallel } from '#common';
import type { RowRef, StoredRow, Tables } from '#quorum';

const pageRows = 1_000;
const inFlightMax = 64;

export async function deleteRows(
  tables: Tables,
  scope: Pick<RowRef, 'table' | 'partition'>,
  options: { readonly signal?: AbortSignal; readonly isDue?: (row: StoredRow) => boolean } = {},
): Promise<void> {
  const { signal, isDue = () => true } = options;
  for (let range: { readonly marker?: string } = {}; ;) {
    signal?.throwIfAborted();
    const page = await tables.list({ ...scope, ...range, limit: pageRows });
    const rows = page.entries.flatMap(({ row }) => row ?? []);
    await inParallel(rows.filter(isDue), inFlightMax, ({ sort }) =>
      tables.delete({ ...scope, sort }),
    );
    const last = rows.at(-1);
    if (!page.more || last === undefined) return;
    range = { marker: last.sort };
  }
}
