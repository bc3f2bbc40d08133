/**
 * A copy of an unversioned object onto itself, by which S3 clients change its metadata. The row
 * keeps its blobs and its claim, so one compare-and-set makes the copy and no share row changes.
 */
import { isFailure } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { ObjectInfo, PutObject, PutOutcome } from '../object-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { type ObjectRow, sameBlobs } from '../rows/object-row.ts';
import { changeRow } from '../update-object.ts';
import { versioningOf } from '../versions/versioning.ts';
import { borrowedField, claimOf } from './blob-shares.ts';
import type { StoredBody } from './body-writer.ts';
import type { SharedCopy } from './copy-blobs.ts';
import { probeBlobs } from './probe-blobs.ts';

/** Ends the update without a change. */
class SourceChanged extends Error {}

/** Without `strictOnly`, a handoff may have a newer row, against which the copy would win. */
const hasPlainRows = (container: Container): boolean =>
  versioningOf(container) === 'off' &&
  regionsOf(container) === undefined &&
  container.strictOnly === true;

export function isInPlace(request: PutObject, { origin, readsBody }: SharedCopy): boolean {
  const { container, name, conditions, isOwner } = request;
  const isSame = origin.holder.partition === container.id && origin.holder.sort === name;
  return isSame && !readsBody && conditions === undefined && !isOwner && hasPlainRows(container);
}

/** Undefined if the object or its container has changed since the source was read. */
export async function copyInPlace(
  context: ObjectContext,
  request: PutObject,
  { origin, check }: SharedCopy,
  describe: (body: StoredBody) => ObjectInfo,
): Promise<PutOutcome | undefined> {
  const [body] = await Promise.all([check(), probeBlobs(context.blobs, origin.blobs)]);
  let info: ObjectInfo | undefined;
  const decide = (old: ObjectRow, container: Container): ObjectRow => {
    const isSource = claimOf(old) === origin.holder.claim && sameBlobs(old.blobs, origin.blobs);
    if (!isSource || !hasPlainRows(container)) throw new SourceChanged();
    const claim = old.info.system[borrowedField];
    info = describe(body);
    if (claim !== undefined) info = { ...info, system: { ...info.system, [borrowedField]: claim } };
    return { ...old, info };
  };
  try {
    await changeRow(context, request, { versionId: undefined, frees: false }, decide);
  } catch (error) {
    if (error instanceof SourceChanged || isFailure(error, 'missing')) return undefined;
    throw error;
  }
  return info && { info, replaced: true };
}
