/** Every row of a listing, page by page. */

import { compareUtf8 } from '#common';
import type { ListRequest, StoredRow, Tables } from '#quorum';

const pageRows = 100;
const skippedRowsMax = 65_536;

/**
 * A caller that stops early does not pay for the tombstones behind the rows that it took.
 * `emptyThrough`: the caller expects no rows up to this key, so tombstones before it are skipped.
 */
export async function* listAll(
  tables: Tables,
  request: Omit<ListRequest, 'limit' | 'marker' | 'delimiter' | 'skippedMax'>,
  emptyThrough?: string,
): AsyncIterable<StoredRow> {
  let marker: string | undefined;
  for (let skippedMax = 1; ;) {
    const from = marker === undefined ? {} : { marker };
    const page = await tables.list({ ...request, ...from, limit: pageRows, skippedMax });
    for (const { row } of page.entries) {
      if (row === undefined) continue;
      marker = row.sort;
      yield row;
    }
    if (!page.more) return;
    if (page.stoppedAfter === undefined) continue;
    const skips = emptyThrough !== undefined && compareUtf8(page.stoppedAfter, emptyThrough) < 0;
    marker = skips ? emptyThrough : page.stoppedAfter;
    skippedMax = Math.min(skippedRowsMax, 4 * Math.max(skippedMax, pageRows));
  }
}
