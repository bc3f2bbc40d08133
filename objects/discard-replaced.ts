/** Disposes of the object that a write replaced. */
import type { RowRef, WriteOutcome } from '#quorum';
import { claimOf, referencesOf } from './blobs/blob-shares.ts';
import type { ObjectContext } from './context.ts';
import { isExpired } from './live-rows.ts';
import type { ObjectRef } from './object-service.ts';
import { decodeObjectRow, type ObjectRow } from './rows/object-row.ts';
import { objectRef } from './rows/tables.ts';

export type Replaced = Omit<WriteOutcome, 'version'>;

/** Queues the replaced object's blobs for deletion. True if that object may have been live. */
export function discardReplaced(
  context: ObjectContext,
  ref: ObjectRef,
  { previous, isReplaced, isPreviousUnknown }: Replaced,
  next?: ObjectRow,
): boolean {
  if (previous === undefined) return isPreviousUnknown === true;
  const old = decodeObjectRow(previous);
  // A repeated completion, or a metadata update, refers to the same blobs.
  const isSame = next && next.blobs[0]?.id === old.blobs[0]?.id && claimOf(next) === claimOf(old);
  if (isReplaced === true || !isSame) discardBlobs(context, ref, old);
  return !isExpired(context, old.info);
}

/** `others` are the rows besides the object's own that may hold this version. */
export function discardBlobs(
  context: ObjectContext,
  { container, name }: ObjectRef,
  old: ObjectRow,
  others: readonly RowRef[] = [],
): void {
  context.garbage.add([objectRef(container, name), ...others], referencesOf(old), {
    own: old.uploadId === undefined,
    uploadId: old.uploadId,
    claim: claimOf(old),
    container,
  });
}
