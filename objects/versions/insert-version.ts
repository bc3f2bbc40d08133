/** Inserts a version at an order that was decided elsewhere, such as in another region. */

import type { NameVersions } from './name-versions.ts';
import type { VersionChange } from './version-change.ts';
import type { Entry, VersionRow } from './version-rows.ts';
import { byRuleField } from './versioning.ts';

interface Placing {
  readonly add?: Entry | undefined;
  readonly remove?: VersionRow | undefined;
}

/** Undefined when the name has changed meanwhile. */
export async function insertVersion(
  versions: NameVersions,
  top: VersionRow | undefined,
  { add, remove }: Placing,
): Promise<VersionChange | undefined> {
  const change = {
    deleted: remove === undefined ? [] : [remove],
    frees: isDeletion(add, top, remove),
  };
  const removedOrder = remove?.version.order;
  const staysTop = top === undefined || top.version.order !== removedOrder;
  const newest = staysTop
    ? await versions.newest()
    : await versions.first(
        ({ version }) => version.kind !== 'absence' && version.order !== removedOrder,
      );
  if (add !== undefined && (newest === undefined || add.version.order < newest.version.order))
    return { ...change, top: add };
  const next = staysTop ? top : newest && (await versions.withBody(newest));
  if (next === undefined && newest !== undefined) return undefined;
  return { ...change, top: next, ...(add && { inserted: add }) };
}

/**
 * As for a client's marker, a marker that hides nothing must not use up the reserve of full
 * devices. A rule's marker may arrive without its version, and the deletions that free space wait
 * for the marker.
 */
function isDeletion(add: Entry | undefined, top: Entry | undefined, remove: Entry | undefined) {
  if (add?.version.kind !== 'marker') return add === undefined;
  return top?.version.kind === 'object' || remove !== undefined || byRuleField in add.info.system;
}

/** Replaces the fields of a version. */
export function reviseVersion(
  top: Entry | undefined,
  entry: Entry,
  info: Entry['info'],
): VersionChange {
  const next = { ...entry, info };
  const isTop = entry.version.order === top?.version.order;
  return isTop ? { top: next } : { top, revised: { before: entry, after: next } };
}
