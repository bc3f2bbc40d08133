/** Counts the data of a content's volume for the owners of its images. */

import { isFailure, reportFailure, reportSuccess } from '#common';
import type { SparseBytes } from '#common/system/sparse';
import { findRows, updateRows } from '#core/state';
import type { ImageCore, Tx } from '../core.ts';
import { imageFailure } from '../failures.ts';
import type { ContentRow } from '../tables.ts';
import { recordImageUsage } from '../usage.ts';
import { countStored, growingClaim, roomOf, storedBytesOf } from './quotas.ts';

/** The volume of a raw image replaces its file, so it adds nothing. */
export const replacesFile = ({ format }: Pick<ContentRow, 'format'>): boolean =>
  format === 'raw' || format === 'iso';

/**
 * Passes a new volume's data through under the quota of one owner. Identical images share a
 * volume, so it is the owner with the most room: a full project must not fail another's image.
 */
export async function* underQuota(
  core: ImageCore,
  contentId: string,
  runs: SparseBytes,
): SparseBytes {
  const images = await findRows(core.db, 'image_image', { content_id: contentId });
  if (images.length === 0) throw imageFailure('gone', { why: 'The image was deleted.' });
  let payer = { owner: null as string | null, room: Number.NEGATIVE_INFINITY };
  for (const owner of new Set(images.map((image) => image.owner))) {
    const room = await roomOf(core, owner, 'size_total');
    if (room > payer.room) payer = { owner, room };
  }
  const cover = await growingClaim(core, { id: contentId, owner: payer.owner }, 'size_total');
  let bytes = 0;
  try {
    for await (const run of runs) {
      if (typeof run !== 'number') bytes += run.length;
      await cover(bytes);
      yield run;
    }
    await cover(bytes, { isFinal: true });
  } catch (error) {
    if (!isFailure(error) || error.code !== 'over-quota') throw error;
    throw imageFailure('limit-exceeded', {
      why: `Its unpacked disk exceeds the project's quota of ${error.facts.limit} bytes for images. Delete images, or ask the operator to raise image.projectBytesMax, and upload it again.`,
    });
  }
}

/** Replaces the claim of the conversion. The data is stored by now, so no owner is refused. */
export async function recordUnpacked(
  core: ImageCore,
  tx: Tx,
  contentId: string,
  unpackedBytes: number,
): Promise<void> {
  await updateRows(tx, 'image_content', { id: contentId }, { unpacked_bytes: unpackedBytes });
  await core.quotas.release(tx, contentId);
  for (const image of await findRows(tx, 'image_image', { content_id: contentId })) {
    await countStored(core, tx, image, storedBytesOf({ ...image, unpacked_bytes: unpackedBytes }));
    await recordImageUsage(core, tx, image.id);
  }
}

/** Measures the volumes that releases up to 88e80482 created. True when none is left. */
export async function measureEarlierVolumes(core: ImageCore): Promise<boolean> {
  const { volumes } = core;
  if (volumes === undefined) return true;
  const contents = await core.db
    .selectFrom('image_content')
    .select('id')
    .where((row) => row.and({ state: 'stored', volume_state: 'made' }))
    .where('source', 'is', null)
    .where('unpacked_bytes', 'is', null)
    .limit(100)
    .execute();
  for (const { id } of contents) {
    const work = { name: 'image measurement', subject: `content ${id}` };
    try {
      const bytes = await volumes.dataBytes(id);
      await core.change((tx) => recordUnpacked(core, tx, id, bytes));
      reportSuccess(core.observers, work);
    } catch (error) {
      // The next sweep retries this one.
      reportFailure(core.observers, work, error);
    }
  }
  return contents.length === 0;
}
