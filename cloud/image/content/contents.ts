/**
 * Contents: bytes in the object store that images refer to.
 *
 * Invariant: the bytes of a content are deleted only in the state `dropping`, which it enters in a transaction that has
 * locked its row and then seen that no image and no transfer refers to it; from there it never comes back.
 */

import { deleteRows, findRow, insertRows, updateRows } from '#cloud/state';
import { isFailure, reportFailure, reportSuccess } from '#common';
import type { ImageCore, Tx } from '../core.ts';
import type { ContentRow } from '../tables.ts';
import type { StoredContent } from './interfaces.ts';

/** The bytes of a content, wherever they are: an object of the store, or a volume that was made an image. */
export async function openContent(core: ImageCore, contentId: string): Promise<StoredContent> {
  const row = await findRow(core.db, 'image_content', { id: contentId }, ['source']);
  if (row?.source === null || row === undefined || core.volumes === undefined)
    return await core.store.open(contentId);
  return await core.volumes.open(contentId);
}

export async function hasObject(core: ImageCore, contentId: string): Promise<boolean> {
  try {
    await core.store.open(contentId);
    return true;
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
    return false;
  }
}

/** Called after a reference was taken away: drops the content if that was the last one. */
export async function releaseContent(tx: Tx, contentId: string): Promise<void> {
  // Locks the row first; who wants to refer to it locks it as well.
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

/** A content that takes the place of another with the same bytes: the one stored first stays. */
export async function settleContent(
  tx: Tx,
  filled: {
    readonly id: string;
    readonly size: number;
    readonly md5: string | null;
    readonly sha512: string | null;
    readonly format: string;
    readonly virtualSize: number;
  },
): Promise<string> {
  const same =
    filled.sha512 === null
      ? undefined
      : await tx
          .updateTable('image_content')
          .set({ state: 'stored' })
          .where('sha512', '=', filled.sha512)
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
    created_at_us: core.nowUs(),
  });
  return id;
}

/** Deletes the bytes of dropped contents, then their rows. */
export async function deleteDropped(core: ImageCore): Promise<number> {
  const { restore } = core.operations;
  if (!restore.isChecked) return 0;
  const restoredUs = (await restore.recovery())?.sinceUs ?? 0;
  const rows = await core.db
    .selectFrom('image_content')
    .select(['id', 'volume_state'])
    .where('state', '=', 'dropping')
    // While one is being made its operation has to end first, or the volume would outlive its content.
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
      reportSuccess(core.log, work);
    } catch (error) {
      reportFailure(core.log, work, error);
      // The next sweep tries again; the others do not have to wait for this one.
      core.log.warn({ err: error, contentId: row.id }, 'could not delete image data; will retry');
    }
  }
  return rows.length;
}

async function deleteOne(
  core: ImageCore,
  { id, volume_state }: Pick<ContentRow, 'id' | 'volume_state'>,
): Promise<void> {
  if (volume_state !== 'none') await core.volumes?.delete(id);
  await core.store.delete(id);
  await deleteRows(core.db, 'image_content', { id, state: 'dropping' });
}
