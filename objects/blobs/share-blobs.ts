/**
 * The one way to write a row that refers to the blobs of other rows.
 *
 * 1. Add the new holder, under a new claim, and the lender to the share row of every blob.
 * 2. Confirm that the lender still has the blobs: by a quorum read, or by the compare-and-set that
 *    withdraws its statement that it is their sole holder.
 * 3. Write the new row.
 *
 * Invariant: a holder leaves only after its row is gone, and reads the share row after that. So if
 * step 2 saw the lender, every later deletion sees step 1. No claim is used twice, so a delayed or
 * repeated release removes no later holder. A failure can only leave a holder too many.
 */
import { assert, type Failure, isFailure, messageOf, randomHex } from '#common';
import { mayBeHandedOff } from '../check-handoffs.ts';
import type { ObjectContext } from '../context.ts';
import { isRefusal, objectFailure } from '../failures.ts';
import { findRow } from '../move-object.ts';
import type { BlobOrigin, ObjectInfo, ObjectRef, PutOutcome } from '../object-service.ts';
import { noEpoch, type ObjectRow, sameBlobs, soleInOf } from '../rows/object-row.ts';
import { held } from '../rows/object-value.ts';
import { objectRef } from '../rows/tables.ts';
import { changeRow } from '../update-object.ts';
import { type RowWriteRequest, writeRowLocally } from '../write-row.ts';
import { asShared, BlobShares, borrowedField, claimOf, referencesOf } from './blob-shares.ts';
import { noBody } from './body-writer.ts';
import { probeBlobs } from './probe-blobs.ts';

export interface Sharing<T> {
  /** The new row has all these sources' blobs, in this order. */
  readonly sources: readonly BlobOrigin[];
  /** Lets full devices accept steps 1 and 2. */
  readonly frees?: boolean;
  /** The fields of the new row. Called before step 3, and throws to refuse. */
  describe(): ObjectInfo | Promise<ObjectInfo>;
  /** Called in place of step 3 if a source is gone or lost, or if step 1 or 2 fails. */
  otherwise(cause: Failure): Promise<T>;
}

export async function shareBlobs<T>(
  context: ObjectContext,
  request: RowWriteRequest,
  { sources, frees = false, describe, otherwise }: Sharing<T>,
): Promise<PutOutcome | T> {
  const target = objectRef(request.container, request.name);
  // Release 0.5.0 recognizes a borrower by this prefix.
  const claim = `copy-${randomHex(context.random, 12)}`;
  const shared = asShared(sources.flatMap(({ blobs }) => blobs));
  const blobs = held(shared, context.referenceClock.heldSinceUs());
  assert(
    blobs.every(({ soleIn }) => soleIn === noEpoch),
    'a borrower never states that it is the sole holder',
  );
  let step: 'registering' | 'describing' | 'writing' = 'registering';
  return await whileCopying(context, sources, async () => {
    try {
      // Otherwise a client would be told that it has a good copy of a lost object.
      await probeBlobs(context.blobs, blobs);
      for (const { holder: lender, blobs: lent, confirm } of sources) {
        const borrower = { ...target, claim };
        await new BlobShares(context.tables).add(lent, { lender, borrower, frees });
        await confirm(frees);
      }
      step = 'describing';
      const fields = await describe();
      const info = { ...fields, system: { ...fields.system, [borrowedField]: claim } };
      step = 'writing';
      return await writeRowLocally(context, request, { info, blobs }, noBody);
    } catch (error) {
      if (step !== 'writing' || isRefusal(error))
        context.garbage.add(target, blobs, { own: true, claim });
      if (step !== 'registering' || !isFailure(error) || error.kind === 'bug') throw error;
      context.log.debug({ reason: messageOf(error) }, 'the blobs of an object cannot be shared');
      return await otherwise(error);
    }
  });
}

/** Keeps the sources readable throughout `copy`, as a running download does. */
export function whileCopying<T>(
  { reads }: ObjectContext,
  sources: readonly (BlobOrigin | undefined)[],
  copy: () => Promise<T>,
): Promise<T> {
  const releases = sources.flatMap((one) => (one ? reads.begin(one.blobs, one.openedMs) : []));
  return copy().finally(() => {
    for (const release of releases) release();
  });
}

/** The origin of a row that has just been read, and has blobs. */
export function originOf(context: ObjectContext, ref: ObjectRef, row: ObjectRow): BlobOrigin {
  const [claim, blobs, { versionId }] = [claimOf(row), referencesOf(row), row.info];
  const lent = (now: ObjectRow): ObjectRow => {
    if (claimOf(now) === claim && sameBlobs(now.blobs, blobs))
      return { ...now, blobs: asShared(now.blobs) };
    const message = 'The source object was replaced while it was being linked. Retry the request';
    const facts = { container: ref.container.name, object: ref.name };
    throw objectFailure('segment-changed', message, { facts });
  };
  return {
    holder: { ...objectRef(ref.container, ref.name), claim },
    blobs,
    openedMs: context.clock.monotonicMs(),
    confirm: async (frees) => {
      if (soleInOf(blobs) === context.lossEpoch() && !(await mayBeHandedOff(context, ref, row)))
        await changeRow(context, ref, { versionId, frees }, lent);
      else lent(await findRow(context, ref, versionId));
    },
  };
}
