/**
 * Changes of a name's current row, by compare-and-set. Whoever decides by older versions what becomes current reads this row first, and whoever changes what
 * the other decides by writes it afterwards: so one of the two begins again. Where there is no row, its tombstone does the same.
 */
import type { RowValue, StoredRow } from '#cluster';
import { compareVersions, sameVersion, type Version } from '#wire';
import type { ObjectContext } from '../context.ts';
import type { ObjectRef } from '../object-service.ts';
import { objectRef } from '../rows/tables.ts';
import { sameAgain, writeAgain } from '../rows/write-again.ts';
import { brokenDeletions, toVersionRow, type VersionRow } from './version-rows.ts';

/** An older tombstone may be seen by one read and not by the next, while devices forget it. */
const recentUs = 86_400_000_000;

/** What was seen of the current row. */
export interface Top {
  readonly current: VersionRow | undefined;
  /** The version of its tombstone; `any` when it is enough that there is still no row. */
  readonly deletedAs?: Version | 'any' | undefined;
}

const versionOf = (row: StoredRow | undefined) => row && toVersionRow(row);

export async function readTop(
  context: ObjectContext,
  ref: ObjectRef,
  want: { readonly body: boolean },
): Promise<Top> {
  const { row, deletedAs } = await context.tables.lookUp(objectRef(ref.container, ref.name), want);
  return { current: versionOf(row), deletedAs };
}

/** Writes it again as it is: what others have decided by it so far does not count. Returns the row. */
export async function touchTop(
  context: ObjectContext,
  ref: ObjectRef,
): Promise<VersionRow | undefined> {
  return versionOf(await writeAgain(context.tables, objectRef(ref.container, ref.name)));
}

/**
 * Removes what broken deletions left above a version that is about to be replaced: afterwards it would count. The row is written again first, so that a
 * deletion that is still at work begins anew. Returns the row as it is then; undefined when it changed meanwhile.
 */
export async function clearBroken(
  context: ObjectContext,
  ref: ObjectRef,
  current: VersionRow,
): Promise<VersionRow | undefined> {
  const broken = await brokenDeletions(context, ref, current);
  if (broken.length === 0) return current;
  const { changed, version } = await context.tables.update(
    objectRef(ref.container, ref.name),
    (present) =>
      present !== undefined && sameVersion(present.version, current.stored.version)
        ? sameAgain(present)
        : 'keep',
    { body: true },
  );
  if (!changed || version === undefined) return undefined;
  for (const row of broken) await context.tables.delete(row);
  return { ...current, stored: { ...current.stored, version } };
}

/** Replaces the current row if it is still the one that was read. */
export async function swapCurrent(
  context: ObjectContext,
  ref: ObjectRef,
  seen: Top,
  next: RowValue | 'delete',
  isAllowed: () => boolean = () => true,
): Promise<boolean> {
  let isSame = false;
  await context.tables.update(objectRef(ref.container, ref.name), (present, deletedAs) => {
    isSame =
      sameVersion(present?.version, seen.current?.stored.version) &&
      !wasDeletedSince(seen, deletedAs, context.clock.nowUs()) &&
      isAllowed();
    if (!isSame) return 'keep';
    return next === 'delete' ? 'delete-anew' : next;
  });
  return isSame;
}

function wasDeletedSince(seen: Top, deletedAs: Version | undefined, nowUs: number): boolean {
  if (deletedAs === undefined || seen.deletedAs === 'any') return false;
  if (seen.deletedAs === undefined) return deletedAs.timeUs > nowUs - recentUs;
  return compareVersions(deletedAs, seen.deletedAs) > 0;
}
