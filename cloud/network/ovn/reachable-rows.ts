/** The rows that survive OVSDB's garbage collection: root rows and those that they reference. */
import type { Schema } from '../ovsdb/schema.ts';
import type { Desired } from './desired.ts';

/** Each row follows one that references it. References from `isAbsent` rows do not count. */
export function reachableRows(
  desired: Desired,
  schema: Schema,
  isAbsent: (key: string) => boolean,
): ReadonlySet<string> {
  const reachable = new Set<string>();
  for (const { key, table } of desired.rows.values())
    if (schema.isRoot(table) && !isAbsent(key)) reachable.add(key);
  // Iterating a Set also visits the elements that are added meanwhile.
  for (const key of reachable) {
    const row = desired.rows.get(key);
    if (row === undefined) continue;
    for (const [column, value] of Object.entries(row.columns)) {
      if (typeof value !== 'object' || !('refs' in value)) continue;
      if (!schema.isStrongReference(row.table, column)) continue;
      for (const child of value.refs)
        if (desired.rows.has(child) && !isAbsent(child)) reachable.add(child);
    }
  }
  return reachable;
}
