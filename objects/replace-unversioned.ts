/** Replaces or deletes the row of an unversioned object. */

import type { RowRef, RowValue, StoredRow, WriteOptions } from '#quorum';
import { sameVersion, type Version } from '#wire';
import { type CurrentContainer, containerChanged } from './containers/current-container.ts';
import type { ObjectContext } from './context.ts';
import type { Replaced } from './discard-replaced.ts';
import { findLive } from './live-rows.ts';
import type { ObjectRef } from './object-service.ts';
import { regionsOf } from './regions/bucket-regions.ts';
import { replaceStamped, type StampedSwap } from './regions/stamps/local-writes.ts';
import { decodeRowVersion, type ObjectRow } from './rows/object-row.ts';
import { isStarting } from './versions/versioning.ts';

export interface ReplaceUnversioned
  extends ObjectRef,
    WriteOptions,
    CurrentContainer,
    Pick<StampedSwap, 'background'> {
  /** The decision depends on the existing object. */
  readonly isConditional?: boolean;
}

/** `decide` receives the existing object if the write is conditional, and throws to refuse. */
export async function replaceUnversioned(
  context: ObjectContext,
  request: ReplaceUnversioned,
  ref: RowRef,
  decide: (live: ObjectRow | undefined) => RowValue | 'delete',
): Promise<Replaced> {
  const { container, isPresent, allow, frees = false } = request;
  if (regionsOf(container) !== undefined) return await replaceStamped(context, request, decide);
  const check = (version?: Version): void => {
    allow?.();
    if (!isPresent(version)) throw containerChanged();
  };
  // An unconditional write takes one round trip.
  if (request.isConditional !== true && !isStarting(container)) {
    const options = { allow: check, frees };
    const value = decide(undefined);
    return value === 'delete'
      ? await context.tables.delete(ref, options)
      : await context.tables.put(ref, value, options);
  }
  // A tombstone may hide the delete marker of a process that has already seen versioning enabled.
  const seen = isStarting(container) ? await context.tables.lookUp(ref) : undefined;
  if (seen?.deletedAs !== undefined) await request.renew();
  const change = (
    present: StoredRow | undefined,
    deletedAs: Version | undefined,
    ballot: Version,
  ) => {
    check(ballot);
    if (present !== undefined && decodeRowVersion(present) !== undefined) throw containerChanged();
    if (seen !== undefined && present === undefined && !sameVersion(seen.deletedAs, deletedAs))
      throw containerChanged();
    const next = decide(findLive(context, present));
    return present === undefined && next === 'delete' ? 'keep' : next;
  };
  return await context.tables.update(ref, change, { frees });
}
