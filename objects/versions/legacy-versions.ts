/**
 * Cleans up names that were last changed in object row version 3 or earlier. Their version table
 * may hold rows that no head decided. Listings skip those rows, and the name's first change deletes
 * them. Keys, orders and version IDs are unchanged.
 */
import { listAll } from '../rows/list-all.ts';
import { versionRef } from '../rows/tables.ts';
import type { RowVersion } from '../rows/version-block.ts';
import { type NameVersions, tableOf } from './name-versions.ts';
import { toVersionRow, type VersionRow } from './version-rows.ts';

/** `hasNull`: the head, or a newer row, is the name's `null` version. */
export function isLeftover(
  row: RowVersion,
  head: RowVersion | undefined,
  hasNull: boolean,
): boolean {
  if (row.order === head?.order) return false;
  // A write from before versioning took effect late, and replaced an already copied head.
  if (row.isNull && head?.legacy === true && head.isNull) return true;
  if (row.legacy !== true) return false;
  if (row.kind === 'none' || (row.isNull && hasNull)) return true;
  if (row.kind === 'object' || head === undefined) return false;
  // The marker of a deletion that never removed the current version.
  return row.kind === 'absence' || (head.restored !== true && row.order < head.order);
}

/** Returns the order of the name's `null` version. */
export async function deleteLeftovers(versions: NameVersions): Promise<string | undefined> {
  const { context, ref, head } = versions;
  let nullAt = head?.version.isNull === true ? head.version.order : undefined;
  let isBelowTop = false;
  for await (const stored of listAll(context.tables, tableOf(ref))) {
    const { version } = toVersionRow(stored);
    const isOldAbsence = isBelowTop && version.kind === 'absence' && version.legacy === true;
    if (isOldAbsence || isLeftover(version, head?.version, nullAt !== undefined)) {
      await context.tables.delete(versionRef(ref.container, ref.name, version.order));
      continue;
    }
    isBelowTop = true;
    if (version.isNull) nullAt ??= version.order;
  }
  return nullAt;
}

/** Returns the name's top entry, with its body, once no leftovers remain. */
export async function migrate(versions: NameVersions): Promise<VersionRow | undefined> {
  const top = await versions.top();
  if (top?.version.legacy !== true) return top;
  const nullAt = await deleteLeftovers(versions);
  // Without a head, the newest row may be an object that a failed deletion did not make current.
  const whole = await versions.withBody(top);
  return whole && { ...whole, version: { ...whole.version, nullAt } };
}
