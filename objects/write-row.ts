/** Writes the row of a new object or version, under its container's present settings. */

import { copyIfLent } from '#common';
import type { WriteOptions } from '#quorum';
import { checkConditions } from './conditions.ts';
import { type CurrentContainer, withCurrentContainer } from './containers/current-container.ts';
import type { ObjectContext } from './context.ts';
import { discardReplaced } from './discard-replaced.ts';
import { isRefusal } from './failures.ts';
import type { DeleteOptions, ObjectRef, PutOutcome, WriteConditions } from './object-service.ts';
import { queueUnlessCoded } from './recoding/recode-object.ts';
import { regionsOf } from './regions/bucket-regions.ts';
import { replaceUnversioned } from './replace-unversioned.ts';
import type { ObjectRow } from './rows/object-row.ts';
import { objectValue } from './rows/object-value.ts';
import { objectRef } from './rows/tables.ts';
import { putReplica, replicaOfField } from './versions/put-replica.ts';
import { putVersion } from './versions/put-version.ts';
import { defaultLock, keepsLocks, lockUntilField } from './versions/version-lock.ts';
import { versioningOf } from './versions/versioning.ts';

export interface RowWriteRequest extends ObjectRef, WriteOptions, Pick<DeleteOptions, 'ifCurrent'> {
  readonly conditions?: WriteConditions;
  /** An earlier completion of the same upload may have taken effect. */
  readonly isRepeat?: boolean;
}

/** Makes the object visible. Only a definite refusal discards the blobs that it wrote. */
export function writeRow(
  context: ObjectContext,
  request: RowWriteRequest,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  const { container, conditions } = request;
  if (conditions === undefined || regionsOf(container) === undefined)
    return writeRowLocally(context, request, row, inline);
  return context.regions.of(container).propose({
    ...request,
    conditions,
    row: withDefaultLock(context, container, row),
    inline: copyIfLent(inline),
  });
}

/** Every new version without a retention of its own gets its container's default retention. */
function withDefaultLock(
  { clock }: ObjectContext,
  container: ObjectRef['container'],
  row: ObjectRow,
): ObjectRow {
  const { info } = row;
  if (!keepsLocks(container.system) || lockUntilField in info.system) return row;
  return {
    ...row,
    info: { ...info, system: { ...info.system, ...defaultLock(container, clock) } },
  };
}

/** Like `writeRow`, without involving the bucket's home region. */
export async function writeRowLocally(
  context: ObjectContext,
  request: RowWriteRequest,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  // Until its outcome is known, the put may be retried and win over a later write.
  const release = context.garbage.hold(row.blobs);
  try {
    const { container, isOwner } = request;
    const target = { container, isOwner, followsName: row.uploadId === undefined };
    const outcome = await withCurrentContainer(context, target, (present) => {
      const now = { ...request, ...present };
      return context.cache.writing(now.container, () =>
        versioningOf(now.container) === 'off'
          ? writeOnly(context, now, row, inline)
          : (replicaOfField in row.info.system ? putReplica : putVersion)(
              context,
              now,
              withDefaultLock(context, now.container, row),
              inline,
            ),
      );
    });
    const { blobs } = row;
    if (blobs.length > 0)
      await queueUnlessCoded(context, request.container, { info: outcome.info, blobs });
    return outcome;
  } catch (error) {
    if (isRefusal(error) && row.uploadId === undefined)
      context.garbage.add(undefined, row.blobs, { own: true });
    throw error;
  } finally {
    release();
  }
}

type RowWrite = RowWriteRequest & CurrentContainer;

/** Writes the single row of an unversioned object. */
async function writeOnly(
  context: ObjectContext,
  request: RowWrite,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  const ref = objectRef(request.container, request.name);
  const value = objectValue(row, inline);
  // A completion uses compare-and-set, so that another process can supersede a failed completion
  // whatever its clock shows.
  const isConditional =
    request.conditions !== undefined || (row.uploadId !== undefined && !context.sole.isActive);
  const write = isConditional ? { ...request, isConditional } : request;
  const outcome = await replaceUnversioned(context, write, ref, (live) => {
    // An earlier attempt of this completion has met the conditions.
    const isOwn = request.isRepeat === true && live?.uploadId === row.uploadId;
    if (request.conditions !== undefined && !isOwn) checkConditions(request.conditions, live?.info);
    return value;
  });
  return { info: row.info, replaced: discardReplaced(context, request, outcome, row) };
}
