/**
 * Deletes old measures. A group keeps as many days with measures as its archive policies cover, not
 * counting future days. Counting days means that no single wrong timestamp causes a deletion: a
 * clock that jumps by years adds only one day.
 */
import type { Rows } from '#quorum';
import { dayUs } from './block.ts';
import { dayOf, lastPart, nameOf, pageRows, parsePartKey, table } from './parts.ts';

export interface Retention {
  nowUs(): number;
  keepUs(group: string): Promise<number>;
}

export async function expire(tables: Rows, group: string, retention: Retention): Promise<void> {
  // The newest day may have only just begun.
  let daysLeft = Math.ceil((await retention.keepUs(group)) / dayUs) + 1;
  const today = dayOf(retention.nowUs());
  if (daysLeft > today) return;
  for (let marker = nameOf(today, lastPart); daysLeft > 0;) {
    const { entries, more } = await tables.list({
      table,
      partition: group,
      reverse: true,
      delimiter: '/',
      marker,
      limit: Math.min(daysLeft, pageRows),
    });
    const oldest = entries.at(-1)?.prefix;
    if (!more || oldest === undefined) return;
    marker = nameOf(parsePartKey(oldest).day, 0);
    daysLeft -= entries.length;
    if (daysLeft === 0) await deleteRows(tables, group, { endMarker: marker });
  }
}

export async function deleteRows(
  tables: Rows,
  group: string,
  range: { readonly endMarker?: string } = {},
): Promise<void> {
  for (;;) {
    const { entries, more } = await tables.list({
      table,
      partition: group,
      limit: pageRows,
      ...range,
    });
    for (const { row } of entries)
      if (row !== undefined) await tables.delete({ table, partition: group, sort: row.sort });
    if (!more) return;
  }
}
