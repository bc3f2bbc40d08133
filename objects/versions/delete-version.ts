/** Deletes a version permanently or, for Swift, only makes it noncurrent. */
import { checkDeletion } from '../conditions.ts';
import type { ObjectContext } from '../context.ts';
import type { DeleteOptions, DeleteOutcome, ObjectRef } from '../object-service.ts';
import { changeVersions, type Decision } from './change-versions.ts';
import { overrideOf } from './check-locks.ts';
import { checkDeletionRule } from './deletion-rule.ts';
import type { NameVersions } from './name-versions.ts';
import type { VersionChange } from './version-change.ts';
import { isLocked } from './version-lock.ts';
import { type Entry, entryWithoutBody, type VersionRow } from './version-rows.ts';

export function deleteVersion(
  context: ObjectContext,
  ref: ObjectRef,
  options: DeleteOptions,
): Promise<DeleteOutcome> {
  const { versionId, conditions, leaves } = options;
  return changeVersions<DeleteOutcome>(context, ref, async (versions, top) => {
    const found = versionId === undefined ? undefined : await versions.find(versionId);
    // In Swift, `null` means the current version unless a noncurrent `null` version exists.
    const meansCurrent =
      versionId === 'null'
        ? found === undefined || found === versions.head
        : versionId === undefined;
    if (leaves === 'nothing' && meansCurrent && found?.version.kind !== 'marker')
      return await hideCurrent(versions, top, options);
    await checkDeletionRule(versions, options, { found, top });
    if (found === undefined) return { answer: outcome(options, false) };
    if (conditions !== undefined) checkDeletion(conditions, found.info, false);
    const change = await withoutVersions(versions, top, [found], options);
    return change && { answer: outcomeOf(options, found), change };
  });
}

/** The change that deletes these versions. Undefined after a race. */
export async function withoutVersions(
  versions: NameVersions,
  top: VersionRow | undefined,
  deleted: readonly Entry[],
  options: DeleteOptions,
): Promise<VersionChange | undefined> {
  const stays = top !== undefined && !isAmong(deleted, top) && top.version.kind !== 'absence';
  const isCovered = options.leaves === 'nothing' || top?.version.kind === 'absence';
  const next = stays ? { top } : await topWithout(versions, { deleted, isCovered });
  return next && { ...next, deleted, frees: true, override: overrideOf(options) };
}

export function outcomeOf(options: DeleteOptions, found: Entry | undefined): DeleteOutcome {
  const done = outcome(options, found !== undefined);
  return found?.version.kind === 'marker' ? { ...done, deleteMarker: true } : done;
}

const isAmong = (entries: readonly Entry[], { version }: Entry): boolean =>
  entries.some((entry) => entry.version.order === version.order);

/**
 * Leaves the name without a current version. A current `null` version is deleted, unless it
 * has expired under a lock.
 */
async function hideCurrent(
  versions: NameVersions,
  top: VersionRow | undefined,
  options: DeleteOptions,
): Promise<Decision<DeleteOutcome> | undefined> {
  await checkDeletionRule(versions, options, { found: top, top });
  if (options.conditions !== undefined) checkDeletion(options.conditions, versions.live, false);
  const answer = outcome(options, versions.live !== undefined);
  if (top?.version.kind !== 'object') return { answer };
  const isKept = versions.live === undefined && isLocked(top.info, versions.context.clock);
  const deleted = top.version.isNull && !isKept ? [top] : [];
  const next = await topWithout(versions, { deleted, isCovered: true });
  return next && { answer, change: { ...next, deleted, frees: true } };
}

/** The newest remaining version, or an absence if `isCovered`. Undefined after a race. */
async function topWithout(
  versions: NameVersions,
  { deleted, isCovered }: { readonly deleted: readonly Entry[]; readonly isCovered: boolean },
): Promise<{ readonly top: Entry | undefined } | undefined> {
  const newest = await versions.first(
    (row) => row.version.kind !== 'absence' && !isAmong(deleted, row),
  );
  if (newest?.version.kind !== 'object') return { top: newest };
  if (isCovered) {
    const version = { order: await versions.nextOrder(), isNull: false, kind: 'absence' as const };
    return { top: entryWithoutBody(versions.ref.name, version) };
  }
  const top = await versions.withBody(newest);
  return top && { top };
}

function outcome({ versionId }: DeleteOptions, existed: boolean): DeleteOutcome {
  return versionId === undefined ? { existed } : { existed, versionId };
}
