/**
 * Changes a name in a versioned container (DESIGN.md):
 *
 * 1. Read the head, and the rows of the version table that the decision needs. Check the change
 *    against Object Lock.
 * 2. Write to the table what only this head records: its `pending`, and its entry if the entry
 *    becomes noncurrent.
 * 3. Compare-and-set the head. This is the commit point. After a conflict, start again; nothing has
 *    to be undone.
 * 4. Write the new `pending`. A head without an object then moves to the table.
 *
 * Invariant: the table holds only what a head decided, and a head is replaced only when the table
 * holds all that the head records.
 */

import { assert, isFailure, messageOf } from '#common';
import type { RowValue, UpdateOutcome } from '#quorum';
import { sameVersion } from '#wire';
import { containerChanged } from '../containers/current-container.ts';
import type { ObjectContext } from '../context.ts';
import { discardBlobs } from '../discard-replaced.ts';
import { isRefusal } from '../failures.ts';
import type { ObjectRef } from '../object-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { withDormantExpiry } from '../regions/stamps/dormant-expiry.ts';
import { stampChange } from '../regions/stamps/local-writes.ts';
import { objectRef, versionRef } from '../rows/tables.ts';
import { checkLock } from './check-locks.ts';
import { pastAfter } from './history.ts';
import { deleteLeftovers, migrate } from './legacy-versions.ts';
import { NameVersions } from './name-versions.ts';
import { isUnsettled, settleHead } from './settle-head.ts';
import type { SharedScans } from './shared-scans.ts';
import type { VersionChange } from './version-change.ts';
import {
  applyPendingChange,
  asReplacement,
  type Entry,
  entryWithoutBody,
  noncurrentValue,
  nullOrderOf,
  rowValue,
  type VersionRow,
} from './version-rows.ts';
import {
  archive,
  checkRecent,
  refreshCopy,
  tooManyChanges,
  writePending,
} from './version-table.ts';

/** The result for the caller, and the change to commit, if any. */
export interface Decision<T> {
  readonly answer: T;
  readonly change?: VersionChange;
}

/** Throws to refuse. Returns undefined if the name has changed meanwhile. */
export type Decide<T> = (
  versions: NameVersions,
  top: VersionRow | undefined,
) => Promise<Decision<T> | undefined>;

const attemptsMax = 100;

export async function changeVersions<T>(
  context: ObjectContext,
  ref: ObjectRef,
  decide: Decide<T>,
  scans?: SharedScans,
): Promise<T> {
  return await context.locks.within(`${ref.container.id}/${ref.name}`, async () => {
    let isSettled = false;
    // A decision without a change is a read, and must have been true at one instant.
    const holds = async (versions: NameVersions): Promise<boolean> => {
      if (isSettled || !isUnsettled(versions))
        return !versions.hasReadTable || (await versions.isUnchanged());
      await settleHead(versions);
      isSettled = true;
      return false;
    };
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const versions = await NameVersions.read(context, ref, true);
      versions.scans = scans;
      versions.hasLost = attempt > 0;
      // A write from before versioning must not replace the head once its entry is in the table.
      if (versions.head?.version.legacy === true && !(await holds(versions))) continue;
      if (versions.head?.pending?.insertedBody !== undefined) await writePending(versions);
      const top = await migrate(versions);
      const decision = await decideChecked(versions, top, decide).catch(async (error: unknown) => {
        if (!isRefusal(error) || (await holds(versions))) throw error;
        return undefined;
      });
      if (decision === undefined) continue;
      const { answer, change } = decision;
      if (await (change === undefined ? holds(versions) : commit(versions, top, change)))
        return answer;
    }
    throw tooManyChanges({ ref });
  });
}

/** Invariant: no version's row changes or is deleted without this check. */
async function decideChecked<T>(
  versions: NameVersions,
  top: VersionRow | undefined,
  decide: Decide<T>,
): Promise<Decision<T> | undefined> {
  const decision = await decide(versions, top);
  const change = decision?.change;
  if (change === undefined) return decision;
  const check = { clock: versions.context.clock, override: change.override };
  const written = [change.top, change.inserted].filter((entry) => entry !== undefined);
  const deleted = change.deleted ?? [];
  const successorOf = ({ version }: Entry) =>
    written.find((entry) => entry.version.order === version.order);
  for (const entry of deleted) checkLock(entry.info, successorOf(entry)?.info, check);
  if (change.revised) checkLock(change.revised.before.info, change.revised.after.info, check);
  for (const entry of written) {
    const before = entry.version.order === top?.version.order ? top : asRead(versions, entry);
    // A copy of a version that exists elsewhere is taken as it is.
    if (before !== undefined || change.under !== undefined)
      checkLock(before?.info, entry.info, check);
  }
  return decision;
}

/** The row that an entry was made from. Undefined for a new version. */
function asRead({ head }: NameVersions, entry: Entry | VersionRow): Entry | undefined {
  return 'stored' in entry ? applyPendingChange(head, entry.stored) : undefined;
}

/** Completes the changes of a name that a failed request or an earlier release left unfinished. */
export async function finishChanges(context: ObjectContext, ref: ObjectRef): Promise<void> {
  await changeVersions(context, ref, async (versions, top) => {
    await deleteLeftovers(versions);
    await finish(versions);
    const isUncovered = versions.head === undefined && top?.version.kind === 'object';
    return isUncovered
      ? { answer: undefined, change: { top, frees: true } }
      : { answer: undefined };
  });
}

/** Steps 2 to 4. False when the head is no longer the one that was read. */
async function commit(
  versions: NameVersions,
  top: VersionRow | undefined,
  unstamped: VersionChange,
): Promise<boolean> {
  const { context, ref } = versions;
  await unstamped.prepare?.();
  const hasCopies = regionsOf(ref.container) !== undefined;
  const asNoncurrent = (entry: Entry) =>
    hasCopies ? { ...entry, info: withDormantExpiry(entry.info) } : entry;
  const needsStamps = hasCopies && unstamped.isStamped !== true;
  const change = needsStamps ? await stampChange(versions, unstamped) : unstamped;
  const { revised, frees = false, under } = change;
  const replaced = revised && asReplacement(revised.before, revised.after);
  // Invariant: a head records its whole change, and `pending` holds only one row.
  assert(!(replaced && change.inserted), 'a change writes at most one noncurrent version');
  const inserted = change.inserted && noncurrentValue(asNoncurrent(change.inserted));
  const nullAt = nullOrderOf(change.inserted) ?? nullOrderOf(top);
  const leaving = top?.version.order === change.top?.version.order ? undefined : top;
  const deleted = [
    ...(change.deleted ?? []),
    ...(leaving?.version.kind === 'absence' ? [leaving] : []),
  ];
  const orders = deleted.map(({ version }) => version.order);
  const isKept = leaving !== undefined && !orders.includes(leaving.version.order);
  const next =
    change.top ??
    entryWithoutBody(ref.name, { order: await versions.nextOrder(), isNull: false, kind: 'none' });
  const { legacy: _, ...version } = next.version;
  const noncurrent = inserted ?? replaced;
  const headValue = rowValue({
    ...next,
    version: { ...version, nullAt: version.isNull ? undefined : nullAt },
    past: pastAfter(context, top, { ...change, top: next, deleted }),
    pending:
      orders.length > 0 || noncurrent !== undefined
        ? { deleted: orders, replaced: noncurrent?.meta, insertedBody: inserted?.body }
        : undefined,
  });
  // A change brings new blobs for one version, which is either on top or pending.
  const value = { ...headValue, heldSinceUs: headValue.heldSinceUs ?? noncurrent?.heldSinceUs };
  await Promise.all([
    writePending(versions),
    isKept && versions.head !== undefined && archive(versions, asNoncurrent(leaving), frees),
  ]);
  // Another process may have written the top entry under a newer versioning state.
  const mayBeBehind = top !== undefined && top.version.isNull !== version.isNull;
  if (under !== undefined && (mayBeBehind || !under.isPresent())) await under.renew();
  const { changed, version: written } = await swapHead(versions, value, change).catch(
    (error: unknown) => {
      if (isFailure(error) && !isRefusal(error)) context.unfinished.add(ref);
      throw error;
    },
  );
  if (!changed || written === undefined) return false;
  const row = { ...value, sort: ref.name, version: written, bodyLength: value.body.length };
  await finish(
    new NameVersions(context, ref, { row, deletedAs: undefined }, versions.readMs),
  ).catch((error: unknown) => {
    if (!isFailure(error) || inserted !== undefined) throw error;
    context.log.info(
      { object: ref.name, reason: messageOf(error) },
      'a version change will be completed later',
    );
    context.unfinished.add(ref);
  });
  for (const removed of deleted) discardVersion(context, ref, removed);
  return true;
}

/** Step 4. */
async function finish(versions: NameVersions): Promise<void> {
  const { head } = versions;
  if (head === undefined) return;
  const { kind } = head.version;
  await Promise.all([
    writePending(versions),
    kind === 'object' ? refreshCopy(versions) : kind !== 'none' && archive(versions, head, true),
  ]);
  if (kind === 'object') return;
  const { changed } = await swapHead(versions, 'delete', { frees: true });
  // A repair may have given the same head another row version.
  if (!changed) versions.context.unfinished.add(versions.ref);
}

/** Replaces the head if it is still the one that was read. */
function swapHead(
  versions: NameVersions,
  next: RowValue | 'delete',
  { frees = false, under }: Pick<VersionChange, 'frees' | 'under'>,
): Promise<UpdateOutcome> {
  const { context, ref, stamp, lookup: seen, hasLost } = versions;
  return context.tables.update(
    objectRef(ref.container, ref.name),
    (present, deletedAs, ballot) => {
      if (!sameVersion(present?.version ?? deletedAs, stamp)) return 'keep';
      checkRecent(versions);
      under?.allow?.();
      if (under?.isPresent(ballot) === false) throw containerChanged();
      return next;
    },
    { frees, seen, hasLost },
  );
}

/** Queues a version's blobs, which are deleted once no row of the name refers to them. */
export function discardVersion(context: ObjectContext, ref: ObjectRef, removed: Entry): void {
  const version = versionRef(ref.container, ref.name, removed.version.order);
  discardBlobs(context, ref, removed, [version]);
}
