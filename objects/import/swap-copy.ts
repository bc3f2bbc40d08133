/** Adds, replaces or removes an imported version, unless a client has written or deleted it. */
import { isDeepStrictEqual } from 'node:util';
import { sameVersion } from '#wire';
import {
  type CurrentContainer,
  containerChanged,
  withCurrentContainer,
} from '../containers/current-container.ts';
import { discardReplaced } from '../discard-replaced.ts';
import { objectValue } from '../rows/object-value.ts';
import { objectRef } from '../rows/tables.ts';
import { changeVersions } from '../versions/change-versions.ts';
import { insertVersion } from '../versions/insert-version.ts';
import { NameVersions } from '../versions/name-versions.ts';
import type { Entry } from '../versions/version-rows.ts';
import { tooManyChanges } from '../versions/version-table.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { ActiveImport } from './active-import.ts';
import { isDeleted } from './deletion-records.ts';
import { originOf } from './origin.ts';

export interface CopySwap {
  readonly name: string;
  readonly versionId: string;
  /** The local copy from before the source was read. */
  readonly old: Entry | undefined;
  readonly next: Entry | undefined;
}

const attemptsMax = 20;

/** After a failure the outcome is unknown, and the new blobs are left to garbage collection. */
export async function swapCopy(active: ActiveImport, swap: CopySwap): Promise<void> {
  const { context } = active;
  const blobs = swap.next?.blobs ?? [];
  const release = context.garbage.hold(blobs);
  // Only the restore of a cloud imports into an internal container.
  const target = { container: active.container, isOwner: true };
  const isSwapped = await withCurrentContainer(context, target, (present) => {
    const write = versioningOf(present.container) === 'off' ? swapObject : swapVersion;
    return context.cache.writing(present.container, () => write(active, present, swap));
  }).finally(release);
  if (!isSwapped) context.garbage.add(undefined, blobs, { own: true });
}

async function maySwap(
  active: ActiveImport,
  { name, versionId, old }: CopySwap,
  existing: Entry | undefined,
): Promise<boolean> {
  const isExpected =
    existing && old
      ? isDeepStrictEqual(originOf(existing.info), originOf(old.info))
      : existing === old;
  return isExpected && !(await isDeleted(active, name, versionId)) && (await active.isActive());
}

async function swapObject(
  active: ActiveImport,
  { container, isPresent }: CurrentContainer,
  swap: CopySwap,
): Promise<boolean> {
  const { context } = active;
  const { name, next } = swap;
  const row = objectRef(container, name);
  const value =
    next && objectValue({ info: next.info, blobs: next.blobs }, next.body ?? Buffer.alloc(0));
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const { head, stamp } = await NameVersions.read(context, { container, name }, false);
    if (!(await maySwap(active, swap, head))) return false;
    const { changed, previous } = await context.tables.update(row, (present, deletedAs, ballot) => {
      if (!isPresent(ballot)) throw containerChanged();
      return sameVersion(present?.version ?? deletedAs, stamp) ? (value ?? 'delete') : 'keep';
    });
    if (!changed) continue;
    discardReplaced(context, { container, name }, { previous });
    return true;
  }
  throw tooManyChanges({ ref: { container, name } });
}

function swapVersion(
  active: ActiveImport,
  { container }: CurrentContainer,
  swap: CopySwap,
): Promise<boolean> {
  const { name, versionId, old, next } = swap;
  return changeVersions(active.context, { container, name }, async (versions, top) => {
    const order = (old ?? next)?.version.order ?? '';
    const existing = await (versionId === 'null' ? versions.find(versionId) : versions.at(order));
    if (!(await maySwap(active, swap, existing))) return { answer: false };
    const change = await insertVersion(versions, top, { add: next, remove: existing });
    return change && { answer: true, change };
  });
}
