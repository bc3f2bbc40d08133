/** Stamps local writes to an asynchronous bucket, without waiting for other regions. */

import { assert } from '#common';
import type { RowValue, StoredRow } from '#quorum';
import { noVersion, type Version } from '#wire';
import type { Container } from '../../containers/container-service.ts';
import { containerChanged } from '../../containers/current-container.ts';
import type { ObjectContext } from '../../context.ts';
import { findLive } from '../../live-rows.ts';
import type { DeleteOptions, ObjectInfo } from '../../object-service.ts';
import { decodeObjectRow, encodeObjectRow, type ObjectRow } from '../../rows/object-row.ts';
import { aclField } from '../../rows/s3-acl.ts';
import { tagsField } from '../../rows/s3-fields.ts';
import { objectRef } from '../../rows/tables.ts';
import { publicVersionId } from '../../rows/version-block.ts';
import type { NameVersions } from '../../versions/name-versions.ts';
import type { VersionChange } from '../../versions/version-change.ts';
import { lockFields } from '../../versions/version-lock.ts';
import type { Entry } from '../../versions/version-rows.ts';
import {
  type BucketRegions,
  copyOf,
  deferredFailure,
  getRegions,
  isBeingCreated,
  regionsOf,
} from '../bucket-regions.ts';
import { checkConfirmed } from './confirmations.ts';
import { findDeletion, recordDeletion } from './deletion-records.ts';
import { withActiveExpiry } from './dormant-expiry.ts';
import { revise, type Update } from './revisions.ts';
import {
  justAfter,
  justAfterRevision,
  nextStamp,
  type Stamp,
  stampField,
  stampOf,
  withStamp,
} from './stamp.ts';
import { type RowSwap, readUnversioned, swapRow } from './swap-row.ts';

/** The tag of an update in a container without copies. */
const noCopy = 'local';

export function writableRegions(container: Container): BucketRegions {
  const regions = getRegions(container);
  if (regions.isClosing)
    throw deferredFailure(
      `Container ${container.name} is being ${isBeingCreated(regions) ? 'created' : 'deleted'}. Retry the request`,
    );
  if (copyOf(regions, regions.self)?.isLeaving !== false)
    throw deferredFailure(
      `Container ${container.name} is being removed from this region. Write to it in region ${copyOf(regions, regions.home)?.region}`,
    );
  return regions;
}

/** The clock has millisecond resolution, so writes within one millisecond get rising times. */
function timeNow({ clock, regions: { stampedUs } }: ObjectContext): number {
  const nowUs = clock.latestUs();
  return stampedUs >= nowUs && stampedUs < nowUs + 1000 ? stampedUs + 2 : nowUs;
}

export function stampNow(
  context: ObjectContext,
  regions: BucketRegions,
  replaced: Stamp | undefined,
): Stamp {
  const nowUs = timeNow(context);
  context.regions.stampedUs = Math.max(context.regions.stampedUs, nowUs);
  const stamp = nextStamp(replaced, regions.self, Math.max(nowUs, regions.floorUs + 1));
  // Invariant: the stamp of a version ID never falls, whatever the clock shows.
  const hasFallen = replaced !== undefined && stamp.timeUs < replaced.timeUs;
  assert(!hasFallen, 'a write is stamped after the write that it replaces');
  return stamp.timeUs > nowUs
    ? { ...stamp, seen: { ...stamp.seen, [regions.self]: nowUs } }
    : stamp;
}

export interface StampedSwap extends RowSwap {
  readonly isConditional?: boolean;
  /** Set for a deletion by a lifecycle rule or by expiry. */
  readonly background?: Pick<DeleteOptions, 'confirmed'> | undefined;
}

/** The equivalent of `replaceUnversioned` for an asynchronous bucket. */
export async function replaceStamped(
  context: ObjectContext,
  request: StampedSwap,
  decide: (live: ObjectRow | undefined) => RowValue | 'delete',
): Promise<{ readonly previous: StoredRow | undefined }> {
  const { container, name, isConditional = false, background } = request;
  const regions = writableRegions(container);
  const slot = { name, versionId: 'null' };
  const stamped = async (present: StoredRow | undefined) => {
    const next = decide(findLive(context, present));
    if (next === 'delete' && isConditional && present === undefined) return 'keep';
    if (background !== undefined && present !== undefined) {
      const { info } = decodeObjectRow(present);
      if (stampOf(info).revisedUs > 0) checkConfirmed(info, background.confirmed);
      await recordDeletion(context, regions, { ...slot, stamp: justAfterRevision(stampOf(info)) });
      return 'delete-again';
    }
    const replaced = present ? stampOfRow(present) : await findDeletion(context, regions, slot);
    const stamp = stampNow(context, regions, replaced);
    if (next === 'delete') {
      const only = isConditional && replaced ? justAfter(replaced, regions.self) : stamp;
      await recordDeletion(context, regions, { ...slot, stamp: only });
      return 'delete-again';
    }
    return stampedValue(name, next, stamp);
  };
  const write = async (isSole: boolean) => {
    const value = isSole && !isConditional ? decide(undefined) : undefined;
    const alone = typeof value === 'object' ? await putAlone(context, request, value) : undefined;
    return alone ?? { previous: await swapRow(context, request, stamped) };
  };
  return await context.locks.within(`${container.id}/${name}`, () => context.sole.within(write));
}

function stampedValue(name: string, value: RowValue, stamp: Stamp): RowValue {
  const { meta, bytes } = value;
  const row = decodeObjectRow({ sort: name, version: noVersion, meta, bytes, bodyLength: 0 });
  return { ...value, meta: encodeObjectRow({ ...row, info: withStamp(row.info, stamp) }) };
}

const stampOfRow = (row: StoredRow): Stamp => stampOf(decodeObjectRow(row).info);

/**
 * In a sole coordinator the name's lock excludes other writes and merges, so a plain write replaces
 * the compare-and-set and saves a sync. A failed write that one device took can still surface after
 * the read. The clock must therefore be past any stamp that such a write could have; otherwise
 * nothing is written and the result is undefined.
 */
async function putAlone(
  context: ObjectContext,
  request: RowSwap,
  value: RowValue,
): Promise<{ readonly previous: StoredRow | undefined } | undefined> {
  const { container, name, frees = false } = request;
  const regions = getRegions(container);
  const allow = (version?: Version) => {
    request.allow?.();
    if (!request.isPresent(version)) throw containerChanged();
  };
  const { row } = await readUnversioned(context, request);
  const replaced = row
    ? stampOfRow(row)
    : await findDeletion(context, regions, { name, versionId: 'null' });
  const nowUs = timeNow(context);
  const { stampedUs } = context.regions;
  if (nowUs <= Math.max(stampedUs, regions.floorUs + 1, (replaced?.timeUs ?? 0) + 2))
    return undefined;
  const next = stampedValue(name, value, stampNow(context, regions, replaced));
  await context.tables.put(objectRef(container, name), next, { allow, frees });
  return { previous: row };
}

/** Stamps the version that a change adds, and records those that it deletes. */
export async function stampChange(
  versions: NameVersions,
  change: VersionChange,
): Promise<VersionChange> {
  const { context, ref, head } = versions;
  const { top, deleted = [], inserted } = change;
  // An entry that was read from a row is not a new version, even if it was changed.
  const added = inserted ?? (top === undefined || 'stored' in top ? undefined : top);
  if (added === undefined && deleted.length === 0) return change;
  const regions = writableRegions(ref.container);
  const replaced = added?.version.isNull
    ? deleted.find(({ version }) => version.isNull)
    : undefined;
  for (const removed of deleted) {
    if (removed === replaced) continue;
    const stamp = justAfter(stampOf(removed.info), regions.self);
    await recordDeletion(context, regions, {
      name: ref.name,
      versionId: publicVersionId(removed.version),
      stamp,
    });
  }
  if (added === undefined) {
    const isUncovered = top?.version.kind === 'object' && top.version.order !== head?.version.order;
    return isUncovered ? { ...change, top: stampUncovered(versions, top) } : change;
  }
  const slot = { name: ref.name, versionId: publicVersionId(added.version) };
  const isNewId = !added.version.isNull && change.under !== undefined;
  const before = replaced
    ? stampOf(replaced.info)
    : isNewId
      ? undefined
      : await findDeletion(context, regions, slot);
  // The newest entry is current in every region, so Swift's `absence` becomes a delete marker.
  const kind = added.version.kind === 'absence' ? 'marker' : added.version.kind;
  const entry = {
    ...added,
    version: { ...added.version, kind },
    info: withStamp(added.info, stampNow(context, regions, before)),
  };
  return inserted === undefined ? { ...change, top: entry } : { ...change, inserted: entry };
}

/**
 * Making a version current again counts as an update, which outranks a rule that still considers
 * the version noncurrent. As in any bucket, the version has lost its expiry time.
 */
function stampUncovered({ context, ref }: NameVersions, entry: Entry): Entry {
  const before = withActiveExpiry(entry);
  const { deleteAtS: _, ...after } = before;
  const info = stampRevision(context, ref.container, { before, after, isCurrent: true });
  return { ...entry, info };
}

/** An object's new fields, with the stamp that carries them to the other regions. */
export function stampRevision(
  { clock, regions }: ObjectContext,
  container: Container,
  update: Update,
): ObjectInfo {
  const { before, after } = update;
  const reviseAs = (tag: string) =>
    revise(update, { tag, author: regions.author() }, clock.latestUs());
  if (regionsOf(container) === undefined) {
    const needsStamp =
      stampField in before.system || (regions.joined !== undefined && keepsImpliedStamp(update));
    return needsStamp ? reviseAs(noCopy) : after;
  }
  const { self, home } = writableRegions(container);
  if (self !== home && lockFields.some((name) => before.system[name] !== after.system[name]))
    throw deferredFailure(
      `Only the home region of ${container.name} can change the lock of ${before.name}`,
    );
  return reviseAs(self);
}

/**
 * An ordinary container may get copies later, and its region may then be rolled back to before this
 * update. A comparison would miss the update if it left the stamp, or the modification time that
 * stands in for a stamp, unchanged.
 */
const keepsImpliedStamp = ({ before, after }: Update): boolean =>
  before.modifiedUs === after.modifiedUs &&
  [aclField, tagsField, ...lockFields].some((name) => before.system[name] !== after.system[name]);
