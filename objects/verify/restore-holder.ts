/**
 * Lists an object again in the share rows that were lost. A source that Swift may overwrite does
 * not state that it has lent its blobs, so only those rows protect the blobs when the source is
 * deleted.
 */
import { isFailure, messageOf } from '#common';
import { BlobShares, claimOf, referencesOf } from '../blobs/blob-shares.ts';
import type { ContainerService } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { findRow } from '../move-object.ts';
import { noEpoch, sameBlobs, soleInOf } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { toVersionRow } from '../versions/version-rows.ts';
import type { StoredBucket, StoredItem } from './bucket-contents.ts';

export async function restoreHolder(
  context: ObjectContext,
  containers: ContainerService,
  bucket: StoredBucket,
  { name: item, blobs, row: stored }: StoredItem,
): Promise<void> {
  if (item.kind === 'part' || blobs.length === 0) return;
  const row = toVersionRow(stored);
  if (soleInOf(referencesOf(row)) !== noEpoch) return;
  const shares = new BlobShares(context.tables);
  const facts = { account: bucket.account, container: bucket.name, object: item.name };
  try {
    const ref = { container: await containers.open(bucket.account, bucket.name), name: item.name };
    const holder = { ...objectRef(ref.container, ref.name), claim: claimOf(row) };
    const unlisted = await shares.findUnlisted(blobs, holder);
    if (unlisted.length === 0) return;
    // A holder is removed only after its row, so an unlisted holder with a row was lost.
    const now = await findRow(context, ref, item.versionId);
    if (claimOf(now) !== holder.claim || !sameBlobs(now.blobs, blobs)) return;
    for (const id of unlisted) await shares.restore(id, holder);
    context.log.warn(facts, 'the share rows of an object were lost, and have been restored');
  } catch (error) {
    if (!isFailure(error)) throw error;
    // A GET needs no share row, and the deletion queue cannot read this row either.
    if (error.kind !== 'missing')
      context.log.info({ ...facts, reason: messageOf(error) }, 'share rows cannot be checked');
  }
}
