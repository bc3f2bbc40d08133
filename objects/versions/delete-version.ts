/**
 * Deletes one version for good:
 *
 * - an older one (or a marker) becomes a gravestone;
 * - the marker that hides an object goes after that object has become current, so that no crash leaves the name with neither;
 * - the current one gets its gravestone first, so that nobody copies it any more, and then the newest of the others takes its place;
 * - whatever was deleted, a name without a current row whose newest version is no marker gets that one back;
 * - where nothing shall take a place (`leaves: 'nothing'`), an absence does.
 */
import { isFailure } from '#common';
import { sameVersion } from '#wire';
import type { ObjectContext } from '../context.ts';
import type { DeleteOptions, DeleteOutcome, ObjectRef } from '../object-service.ts';
import { objectRef, versionRef } from '../rows/tables.ts';
import { isOrder } from '../rows/version-block.ts';
import { clearBroken, readTop, swapCurrent, type Top, touchTop } from './current-row.ts';
import { dropAbsence, vacate, writeAbsence } from './hide-current.ts';
import { promoted } from './put-version.ts';
import { inTurn, repeated } from './turns.ts';
import { checkUnlocked } from './version-lock.ts';
import {
  below,
  bury,
  buryNulls,
  getArchived,
  getCurrent,
  newestArchived,
  type VersionRow,
} from './version-rows.ts';

export interface DeleteVersion extends ObjectRef {
  readonly versionId: string;
  readonly bypassGovernance: boolean;
  readonly leaves?: DeleteOptions['leaves'];
  /** Sees the version before it goes; throws to refuse. */
  readonly check?: (found: VersionRow) => void;
}

export function isCurrent(current: VersionRow | undefined, versionId: string): boolean {
  if (current === undefined) return false;
  return versionId === 'null' ? current.version.isNull : current.version.order === versionId;
}

/** The order under which an older version lies, if there can be one of this id. */
export async function orderOfId(
  context: ObjectContext,
  ref: ObjectRef,
  versionId: string,
  current: VersionRow | undefined,
): Promise<string | undefined> {
  if (versionId !== 'null') return isOrder(versionId) ? versionId : undefined;
  if (current !== undefined) return current.version.nullAt;
  const top = (await newestArchived(context, ref))?.version;
  return top?.isNull === true ? top.order : top?.nullAt;
}

export async function deleteVersion(
  context: ObjectContext,
  request: DeleteVersion,
): Promise<DeleteOutcome> {
  return await inTurn(context, request, () => tryDelete(context, request));
}

async function tryDelete(
  context: ObjectContext,
  request: DeleteVersion,
): Promise<DeleteOutcome | undefined> {
  const { versionId } = request;
  const top = await readTop(context, request, { body: false });
  const { current } = top;
  if (current !== undefined && isCurrent(current, versionId)) {
    if (!(await deleteCurrent(context, request, current))) return undefined;
    await dropAbsence(context, request);
    return { existed: true, versionId };
  }
  const allow = (present: VersionRow) => check(context, request, present);
  const hidden = current === undefined ? await findHidden(context, request) : undefined;
  if (hidden !== undefined) allow(hidden.marker);
  if (hidden !== undefined && !(await uncover(context, request, top, hidden))) return undefined;
  const [found = hidden?.marker, ...older] = await buryOlder(context, request, allow);
  if (hidden !== undefined && request.leaves !== 'nothing')
    await confirm(context, request, hidden.object.version.order, hidden.object.stored.version);
  // It may have become the current one meanwhile.
  const now = await currentAfter(context, request, found);
  if (isCurrent(now, versionId)) return undefined;
  if (now === undefined) await settle(context, request, found);
  if (found === undefined) return { existed: false, versionId };
  for (const one of [found, ...older]) discard(context, request, one);
  const isMarker = found.version.kind === 'marker';
  return { existed: true, versionId, ...(isMarker ? { deleteMarker: true } : {}) };
}

interface Hidden {
  readonly marker: VersionRow;
  /** With its body. */
  readonly object: VersionRow;
}

/** Of a name without a current row, when the marker to be deleted is all that hides an object. */
async function findHidden(
  context: ObjectContext,
  request: DeleteVersion,
): Promise<Hidden | undefined> {
  const marker = await newestArchived(context, request);
  if (marker?.version.kind !== 'marker' || marker.info.versionId !== request.versionId)
    return undefined;
  const { order, isNull, nullAt } = marker.version;
  // The `null` version that this marker replaced may not be buried yet.
  if (isNull && nullAt !== undefined) await bury(context, request, nullAt, { always: false });
  const next = await newestArchived(context, request, { except: order });
  if (next?.version.kind !== 'object' || (isNull && next.version.isNull)) return undefined;
  const object = await getArchived(context, request, next.version.order);
  return object?.version.kind === 'object' ? { marker, object } : undefined;
}

/** From here on the marker does not count, as that of a deletion that was broken off. False when the name changed meanwhile. */
async function uncover(
  context: ObjectContext,
  request: DeleteVersion,
  top: Top,
  { marker: { version }, object }: Hidden,
): Promise<boolean> {
  if (request.leaves !== 'nothing')
    return await swapCurrent(context, request, top, promoted(object));
  await writeAbsence(context, request, {
    ...{ top: version, nullAt: version.nullAt },
    from: object.version.order,
  });
  return true;
}

/** Somebody may have chosen what comes after the current row by the version that was just buried, and is made to choose again. */
async function currentAfter(
  context: ObjectContext,
  ref: ObjectRef,
  buried: VersionRow | undefined,
): Promise<VersionRow | undefined> {
  const current = await getCurrent(context, ref, { body: false });
  if (buried === undefined) return current;
  const mayGo =
    current === undefined ||
    buried.version.kind === 'marker' ||
    (await getArchived(context, ref, current.version.order))?.version.kind === 'gravestone';
  return mayGo ? await touchTop(context, ref) : current;
}

/** What lay among the older versions under this id. */
async function buryOlder(
  context: ObjectContext,
  request: DeleteVersion,
  allow: (present: VersionRow) => void,
): Promise<readonly VersionRow[]> {
  const { versionId } = request;
  if (versionId === 'null') return await buryNulls(context, request, allow);
  if (!isOrder(versionId)) return [];
  const found = await bury(context, request, versionId, { always: false, allow });
  return found === undefined ? [] : [found];
}

function check(context: ObjectContext, request: DeleteVersion, found: VersionRow): void {
  checkUnlocked(found.info, context.clock.nowUs(), request.bypassGovernance);
  request.check?.(found);
}

/**
 * Its blobs go once no row of the name refers to them. An upload whose completion was repeated may be there twice: then they stay, and go
 * with the other.
 */
export function discard(context: ObjectContext, ref: ObjectRef, gone: VersionRow): void {
  const rows = [
    objectRef(ref.container, ref.name),
    versionRef(ref.container, ref.name, gone.version.order),
  ];
  const { blobs, uploadId } = gone;
  context.garbage.add(rows, blobs, { own: uploadId === undefined, uploadId });
}

/** False when the current row changed meanwhile. */
async function deleteCurrent(
  context: ObjectContext,
  request: DeleteVersion,
  current: VersionRow,
): Promise<boolean> {
  check(context, request, current);
  const { order } = current.version;
  await bury(context, request, order, { always: true });
  if (current.version.isNull) await buryNulls(context, request);
  const replaced =
    request.leaves === 'nothing'
      ? await vacate(context, request, current)
      : await promote(context, request, { current }, order);
  if (!replaced) return false;
  discard(context, request, current);
  return true;
}

/** Puts the newest of the other versions in the current row's place; nothing, when that one is a marker. */
async function promote(
  context: ObjectContext,
  ref: ObjectRef,
  seen: Top,
  except?: string,
): Promise<boolean> {
  const current = seen.current && (await clearBroken(context, ref, seen.current));
  if (current === undefined && seen.current !== undefined) return false;
  const top = { ...seen, current };
  const newest = await newestArchived(context, ref, {
    ...(except === undefined ? {} : { except }),
    ...(current === undefined ? {} : below(current)),
  });
  if (newest === undefined || newest.version.kind !== 'object')
    return current === undefined || (await swapCurrent(context, ref, top, 'delete'));
  const { order } = newest.version;
  const next = await getArchived(context, ref, order);
  if (next === undefined || next.version.kind !== 'object') return false;
  if (!(await swapCurrent(context, ref, top, promoted(next)))) return false;
  return await confirm(context, ref, order, next.stored.version);
}

/** The version may have been changed or deleted between being read and becoming current: then it is done again. */
export async function confirm(
  context: ObjectContext,
  ref: ObjectRef,
  order: string,
  copy: VersionRow['stored']['version'],
): Promise<boolean> {
  const { container, name } = ref;
  const archived = await getArchived(context, ref, order);
  if (archived !== undefined && sameVersion(archived.stored.version, copy)) {
    context.gravestones.add({ container, name, order, copy });
    return true;
  }
  const current = await getCurrent(context, ref, { body: false });
  if (current?.version.order !== order) return true;
  if (archived?.version.kind === 'gravestone') await promote(context, ref, { current }, order);
  else await promote(context, ref, { current });
  return true;
}

/** A name whose newest version is an object has it as its current row, or an absence above it. */
async function settle(
  context: ObjectContext,
  request: DeleteVersion,
  deleted: VersionRow | undefined,
): Promise<void> {
  try {
    if (request.leaves !== 'nothing')
      await repeated(request, () => promoteIfNone(context, request));
    else if (deleted !== undefined) {
      const { version } = deleted;
      await writeAbsence(context, request, { top: version, nullAt: version.nullAt });
    }
    await dropAbsence(context, request);
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
  }
}

/** Of two deletions that cross, each may leave it to the other to make a version current. Where the last one failed, this does it. */
export async function finishDeletion(context: ObjectContext, ref: ObjectRef): Promise<void> {
  await inTurn(context, ref, () => promoteIfNone(context, ref));
}

async function promoteIfNone(context: ObjectContext, ref: ObjectRef): Promise<true | undefined> {
  const top = await readTop(context, ref, { body: false });
  return top.current !== undefined || (await promote(context, ref, top)) ? true : undefined;
}
