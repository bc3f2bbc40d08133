/** Every row of a listing, page by page. */
import type { ListRequest, StoredRow, Tables } from '#cluster';

const pageRows = 100;
const skippedRowsMax = 65_536;

/** A caller that stops early does not pay for the tombstones behind the rows that it took. */
export async function* listAll(
  tables: Tables,
  request: Omit<ListRequest, 'limit' | 'marker' | 'delimiter' | 'skippedMax'>,
): AsyncIterable<StoredRow> {
  let marker: string | undefined;
  for (let skippedMax = 1; ; ) {
    const from = marker === undefined ? {} : { marker };
    const page = await tables.list({ ...request, ...from, limit: pageRows, skippedMax });
    for (const { row } of page.entries) {
      if (row === undefined) continue;
      marker = row.sort;
      yield row;
    }
    if (!page.more) return;
    if (page.stoppedAfter === undefined) continue;
    marker = page.stoppedAfter;
    skippedMax = Math.min(skippedRowsMax, 4 * Math.max(skippedMax, pageRows));
  }
}
