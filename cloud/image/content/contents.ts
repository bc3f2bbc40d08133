/**
 * Contents: the stored data that images refer to.
 *
 * Invariant: a content's data is deleted only in the final state `dropping`. A transaction sets
 * that state after locking the row and finding that no image or transfer refers to it.
 */

import { reportFailure, reportSuccess } from '#common';
import type { StoredContent } from '#core/disk-files/stored-content';
import { unlessMissing } from '#core/operations';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import type { Db, ImageCore, Tx } from '../core.ts';
import type { ContentRow } from '../tables.ts';

export async function openContent(core: ImageCore, contentId: string): Promise<StoredContent> {
  const row = await findRow(core.db, 'image_content', { id: contentId }, ['source']);
  if (row?.source === null || row === undefined || core.volumes === undefined)
    return await core.store.open(contentId);
  return await core.volumes.open(contentId);
}

export async function hasObject(core: ImageCore, contentId: string): Promise<boolean> {
  return (await unlessMissing(core.store.open(contentId))) !== undefined;
}

export async function ownersOf(core: ImageCore, volumeId: string): Promise<(string | null)[]> {
  const ids = core.db.selectFrom('image_content').select('id').where('volume_id', '=', volumeId);
  const images = await core.db
    .selectFrom('image_image')
    .select('owner')
    .where((where) => where.or([where('content_id', 'in', ids), where('staged_id', 'in', ids)]))
    .execute();
  return images.map(({ owner }) => owner);
}

/** Call this after removing a reference. It drops the content if that was the last one. */
export async function releaseContent(tx: Tx, contentId: string): Promise<void> {
  // Lock the row first. A transaction that adds a reference locks it too.
  const { numUpdatedRows } = await tx
    .updateTable('image_content')
    .set({ state: 'stored' })
    .where('id', '=', contentId)
    .where('state', '=', 'stored')
    .executeTakeFirst();
  if (numUpdatedRows === 0n) return;
  const user = await tx
    .selectFrom('image_image')
    .select('id')
    .where((where) =>
      where.or([where('content_id', '=', contentId), where('staged_id', '=', contentId)]),
    )
    .limit(1)
    .executeTakeFirst();
  if (user !== undefined) return;
  await updateRows(tx, 'image_content', { id: contentId }, { state: 'dropping' });
}

/** A container image must not share content with an identical raw image: their volumes differ. */
export const containerMark = 'container:';

/**
 * The stored contents with one of these hashes that the project's own images refer to.
 * Invariant: an upload reads and shares no others, or it would reveal who else has the file.
 */
export const duplicatesIn = (db: Db | Tx, owner: string | null, hashes: readonly string[]) =>
  db
    .selectFrom('image_content')
    .where('sha512', 'in', hashes)
    .where('state', '=', 'stored')
    .where(({ exists, selectFrom }) =>
      exists(
        selectFrom('image_image')
          .select('image_image.id')
          .where('owner', owner === null ? 'is' : '=', owner)
          .where(({ or, eb, ref }) =>
            or([
              eb('content_id', '=', ref('image_content.id')),
              eb('staged_id', '=', ref('image_content.id')),
            ]),
          ),
      ),
    );

/** Deduplicates: if the image's project has an identical content, that one is used. */
export async function storeOrDeduplicate(
  tx: Tx,
  imageId: string,
  filled: {
    readonly id: string;
    readonly size: number;
    readonly md5: string | null;
    readonly sha512: string | null;
    readonly format: string;
    readonly virtualSize: number;
  },
): Promise<string> {
  const image = await findRow(tx, 'image_image', { id: imageId }, ['owner']);
  const same =
    filled.sha512 === null || image === undefined
      ? undefined
      : await tx
          .updateTable('image_content')
          .set({ state: 'stored' })
          .where('id', 'in', duplicatesIn(tx, image.owner, [filled.sha512]).select('id').limit(1))
          .where('size', '=', filled.size)
          .where('state', '=', 'stored')
          .returning('id')
          .executeTakeFirst();
  if (same !== undefined) {
    await updateRows(tx, 'image_content', { id: filled.id }, { state: 'dropping' });
    return same.id;
  }
  await tx
    .updateTable('image_content')
    .set({
      state: 'stored',
      size: filled.size,
      md5: filled.md5,
      sha512: filled.sha512,
      format: filled.format,
      virtual_size: filled.virtualSize,
    })
    .where('id', '=', filled.id)
    .execute();
  return filled.id;
}

export async function insertFilling(core: ImageCore, tx: Tx): Promise<string> {
  const id = core.newId();
  await insertRows(tx, 'image_content', {
    id,
    state: 'filling',
    size: null,
    md5: null,
    sha512: null,
    format: null,
    virtual_size: null,
    volume_state: 'none',
    volume_id: null,
    volume_reason: '',
    source: null,
    unpacked_bytes: null,
    created_at_us: core.nowUs(),
  });
  return id;
}

export async function deleteDropped(core: ImageCore): Promise<void> {
  const { restore } = core.operations;
  if (!restore.isChecked) return;
  const restoredUs = (await restore.recovery())?.sinceUs ?? 0;
  const rows = await core.db
    .selectFrom('image_content')
    .select(['id', 'volume_state'])
    .where('state', '=', 'dropping')
    // Wait for an operation that is creating the volume, or the volume would outlive its content.
    .where('volume_state', '<>', 'wanted')
    // An upload that is unfinished in a restored database may have finished after the backup.
    .where((where) =>
      where.or([where('size', 'is not', null), where('created_at_us', '>=', restoredUs)]),
    )
    .limit(100)
    .execute();
  for (const row of rows) {
    const work = { name: 'image data deletion', subject: `content ${row.id}` };
    try {
      await deleteOne(core, row);
      reportSuccess(core.observers, work);
    } catch (error) {
      reportFailure(core.observers, work, error);
      // The next sweep retries this one, so continue with the others.
      core.log.warn({ err: error, contentId: row.id }, 'could not delete image data; will retry');
    }
  }
}

async function deleteOne(
  core: ImageCore,
  { id, volume_state }: Pick<ContentRow, 'id' | 'volume_state'>,
): Promise<void> {
  if (volume_state !== 'none') await core.volumes?.delete(id);
  await core.store.delete(id);
  await core.change(async (tx) => {
    // A transfer that was deleted with its image has left its claim.
    await core.quotas.release(tx, id);
    await deleteRows(tx, 'image_content', { id, state: 'dropping' });
  });
}
