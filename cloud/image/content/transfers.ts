/**
 * Transfers: uploads of image data that are in progress. A transfer whose lease has expired is
 * over, and any process may clean it up.
 *
 *  1. One transaction creates the transfer and a `filling` content before the first byte.
 *  2. The data is stored. After a failure the content is dropped, and the image is unchanged.
 *  3. One transaction marks the content `stored` or picks an identical one, makes the image refer
 *     to it, and deletes the transfer.
 */

import { toleratedSkewUs } from '#common';
import { findRow, updateRows } from '#core/state';
import type { ImageCore, Tx } from '../core.ts';
import { conflict, imageFailure } from '../failures.ts';
import { reserve, storedBytesOf } from '../images/quotas.ts';
import { findImage, type ImageRecord } from '../images/records.ts';
import type { ImageRow, TransferRow } from '../tables.ts';
import { declaredFormatsOf } from '../tasks/import-progress.ts';
import { hasActiveTask } from '../tasks/task-rows.ts';
import { requestImageVolume } from '../tasks/volume-operation.ts';
import { recordImageUsage } from '../usage.ts';
import { containerMark, insertFilling, releaseContent, storeOrDeduplicate } from './contents.ts';
import { type IngestedContent, ingestImageData } from './ingest.ts';

export interface Transfer {
  readonly imageId: string;
  readonly contentId: string;
  readonly kind: TransferRow['kind'];
}

/** Reads the image in the transaction that begins its upload, and refuses an unsuitable one. */
export type ReadImage = (tx: Tx) => Promise<ImageRecord>;

/**
 * For an operation. The transfer of an earlier attempt ends at once, even if its lease is still
 * valid. This is safe, because no other operation can have begun a transfer of its image.
 */
export function beginTransfer(
  core: ImageCore,
  { id }: Pick<ImageRecord, 'id'>,
  kind: TransferRow['kind'],
): Promise<Transfer> {
  return core.change(async (tx) => {
    await endTransfers(core, tx, { imageId: id, alive: true });
    const image = await findImage(core, id, { projectId: undefined, db: tx });
    if (image === undefined) throw deletedMeanwhile(id);
    return await insertTransfer(core, tx, image, kind);
  });
}

/** For a request. Returns the image as it was when the upload began. */
function beginUpload(core: ImageCore, read: ReadImage, kind: TransferRow['kind']) {
  return core.change(async (tx) => {
    const image = await read(tx);
    await endTransfers(core, tx, { imageId: image.id });
    if (await hasActiveTask(tx, image.id))
      throw conflict(`Image status transition from importing to ${kind} is not allowed`);
    return { image, transfer: await insertTransfer(core, tx, image, kind) };
  });
}

async function insertTransfer(
  core: ImageCore,
  tx: Tx,
  image: ImageRecord,
  kind: TransferRow['kind'],
): Promise<Transfer> {
  const refusal = () =>
    conflict(`Image status transition from ${image.status} to ${kind} is not allowed`);
  // Invariant: the data of an active image never changes.
  if (image.content_id !== null) throw refusal();
  await reserve(core, tx, image, { count_uploading: 1 });
  const contentId = await insertFilling(core, tx);
  const { numInsertedOrUpdatedRows } = await tx
    .insertInto('image_transfer')
    .values({
      image_id: image.id,
      kind,
      content_id: contentId,
      holder: core.holder,
      lease_until_us: leaseEnd(core),
    })
    .onConflict((clash) => clash.doNothing())
    .executeTakeFirst();
  if (numInsertedOrUpdatedRows === 0n) throw refusal();
  return { imageId: image.id, contentId, kind };
}

const leaseEnd = (core: ImageCore) => core.nowUs() + core.settings.transferLeaseMs * 1000;

/** Returns a function that renews the lease once a third of it has passed. */
export function transferLeaseRenewer(core: ImageCore, transfer: Transfer): () => Promise<void> {
  let nextMs = core.clock.monotonicMs() + core.settings.transferLeaseMs / 3;
  return async () => {
    if (core.clock.monotonicMs() < nextMs) return;
    nextMs = core.clock.monotonicMs() + core.settings.transferLeaseMs / 3;
    const { numUpdatedRows } = await core.db
      .updateTable('image_transfer')
      .set({ lease_until_us: leaseEnd(core) })
      .where('content_id', '=', transfer.contentId)
      .executeTakeFirst();
    if (numUpdatedRows === 0n) throw deletedMeanwhile(transfer.imageId);
  };
}

export interface ReceivedImageData {
  readonly body: AsyncIterable<Uint8Array>;
  readonly lengthBytes?: number;
}

export async function receiveData(
  core: ImageCore,
  read: ReadImage,
  received: ReceivedImageData,
): Promise<void> {
  const { image, transfer } = await beginUpload(core, read, 'saving');
  await runTransfer(core, transfer, async () => {
    const taken = await ingestImageData(core, {
      ...received,
      contentId: transfer.contentId,
      declared: declaredFormatsOf(image),
      onProgress: transferLeaseRenewer(core, transfer),
      owner: image.owner,
      counted: 'size_total',
    });
    await core.change(async (tx) => {
      await completeTransfer(core, tx, transfer);
      await activate(core, tx, { imageId: image.id, contentId: transfer.contentId, taken });
    });
  });
}

export async function stageData(
  core: ImageCore,
  read: ReadImage,
  received: ReceivedImageData,
): Promise<void> {
  const { image, transfer } = await beginUpload(core, read, 'uploading');
  await runTransfer(core, transfer, async () => {
    const taken = await ingestImageData(core, {
      ...received,
      contentId: transfer.contentId,
      onProgress: transferLeaseRenewer(core, transfer),
      owner: image.owner,
      counted: 'stage_total',
    });
    await core.change(async (tx) => {
      await completeTransfer(core, tx, transfer);
      const contentId = await markContentStored(tx, transfer, taken);
      const changes = {
        staged_id: contentId,
        size: taken.size,
        updated_at_us: core.nowUs(),
        reason: '',
      };
      await updateRows(tx, 'image_image', { id: image.id }, changes);
      await reserve(core, tx, image, { stage_total: taken.size });
      await recordImageUsage(core, tx, image.id);
    });
  });
}

/** Runs the work that fills a transfer, and discards the transfer if that fails. */
export async function runTransfer(
  core: ImageCore,
  transfer: Transfer,
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    await core.change((tx) => abandonTransfer(core, tx, transfer));
    await deleteUnknown(core, transfer.contentId);
    throw error;
  }
}

/** Deletes data that was stored after another process expired the transfer and cleaned up. */
async function deleteUnknown(core: ImageCore, contentId: string): Promise<void> {
  const row = await findRow(core.db, 'image_content', { id: contentId }, ['id']);
  if (row === undefined) await core.store.delete(contentId);
}

export async function abandonTransfer(
  core: ImageCore,
  tx: Tx,
  transfer: Pick<Transfer, 'contentId'>,
): Promise<void> {
  await removeTransfer(core, tx, transfer);
  await tx
    .updateTable('image_content')
    .set({ state: 'dropping' })
    .where('id', '=', transfer.contentId)
    .where('state', '=', 'filling')
    .execute();
}

/** Completes the transfer. Fails if it has expired or the image was deleted meanwhile. */
export async function completeTransfer(core: ImageCore, tx: Tx, transfer: Transfer): Promise<void> {
  if (!(await removeTransfer(core, tx, transfer))) throw deletedMeanwhile(transfer.imageId);
}

async function removeTransfer(
  core: ImageCore,
  tx: Tx,
  { contentId }: Pick<Transfer, 'contentId'>,
): Promise<boolean> {
  await core.quotas.release(tx, contentId);
  const row = await tx
    .deleteFrom('image_transfer')
    .where('content_id', '=', contentId)
    .returning('image_id')
    .executeTakeFirst();
  if (row === undefined) return false;
  const { owner } = await tx
    .selectFrom('image_image')
    .select('owner')
    .where('id', '=', row.image_id)
    .executeTakeFirstOrThrow();
  await reserve(core, tx, { id: row.image_id, owner }, { count_uploading: 0 });
  return true;
}

function deletedMeanwhile(id: string) {
  return imageFailure('gone', {
    why: `Image ${id} could not be found after upload. The image may have been deleted during the upload, cleaning up the chunks uploaded.`,
  });
}

async function markContentStored(
  tx: Tx,
  { imageId, contentId }: Pick<Transfer, 'imageId' | 'contentId'>,
  taken: IngestedContent,
): Promise<string> {
  const { format, virtualBytes } = taken.inspection;
  const { size, md5, sha512 } = taken;
  return await storeOrDeduplicate(tx, imageId, {
    id: contentId,
    size,
    md5,
    sha512: format === 'container' ? containerMark + sha512 : sha512,
    format,
    virtualSize: virtualBytes,
  });
}

export async function activate(
  core: ImageCore,
  tx: Tx,
  input: {
    readonly imageId: string;
    readonly contentId: string;
    readonly taken: IngestedContent;
    readonly volume?: VolumeTiming;
  },
): Promise<void> {
  const contentId = await markContentStored(tx, input, input.taken);
  await attachContent(core, tx, input.imageId, contentId, input.volume);
  const { format } = input.taken.inspection;
  const detected =
    format === 'ova' || format === 'ovf'
      ? { disk_format: 'vmdk', container_format: format }
      : { disk_format: format, container_format: 'bare' };
  await tx
    .updateTable('image_image')
    .set(detected)
    .where('id', '=', input.imageId)
    .where('disk_format', 'is', null)
    .execute();
}

/** Whether the volume is created at once, so that servers need not wait, or at first use. */
export type VolumeTiming = 'now' | 'later';

export async function attachContent(
  core: ImageCore,
  tx: Tx,
  imageId: string,
  contentId: string,
  volume: VolumeTiming = 'now',
): Promise<void> {
  const content = await tx
    .updateTable('image_content')
    .set({ state: 'stored' })
    .where('id', '=', contentId)
    .where('state', '=', 'stored')
    .returningAll()
    .executeTakeFirstOrThrow();
  const image = await findRow(tx, 'image_image', { id: imageId }, ['owner', 'size', 'staged_id']);
  if (image === undefined) throw deletedMeanwhile(imageId);
  const held = { size_total: storedBytesOf(content), stage_total: 0 };
  await reserve(core, tx, { id: imageId, owner: image.owner }, held);
  const columns: Partial<ImageRow> = {
    state: 'active',
    reason: '',
    size: content.size,
    virtual_size: content.virtual_size,
    checksum: content.md5,
    os_hash_value: content.sha512?.replace(containerMark, '') ?? null,
    content_id: contentId,
    staged_id: null,
    updated_at_us: core.nowUs(),
  };
  await updateRows(tx, 'image_image', { id: imageId }, columns);
  await recordImageUsage(core, tx, imageId);
  if (volume === 'now') await requestImageVolume(core, tx, content, image.owner);
  await core.emitEvent(tx, 'upload', { id: imageId, owner: image.owner });
  if (image.staged_id !== null && image.staged_id !== contentId)
    await releaseContent(tx, image.staged_id);
}

/** Ends expired transfers. `heldBefore` selects this process's instead, and `alive` any. */
export async function endTransfers(
  core: ImageCore,
  tx: Tx,
  which: { readonly imageId?: string; readonly heldBefore?: boolean; readonly alive?: boolean },
): Promise<void> {
  let ended = tx.selectFrom('image_transfer').select('content_id as contentId');
  if (which.heldBefore === true) ended = ended.where('holder', '=', core.holder);
  else if (which.alive !== true)
    ended = ended.where((where) =>
      where.or([
        where('lease_until_us', '<=', core.clock.earliestUs()),
        // The lease was taken while the clock was ahead.
        where('lease_until_us', '>', leaseEnd(core) + toleratedSkewUs),
      ]),
    );
  if (which.imageId !== undefined) ended = ended.where('image_id', '=', which.imageId);
  const rows = await ended.limit(1_000).execute();
  for (const row of rows) await abandonTransfer(core, tx, row);
}

/** Drops `filling` contents whose transfer was deleted with its image. */
export async function dropOrphanedContents(tx: Tx): Promise<void> {
  await tx
    .updateTable('image_content')
    .set({ state: 'dropping' })
    .where('state', '=', 'filling')
    .where((where) =>
      where.not(
        where.exists(
          where
            .selectFrom('image_transfer')
            .select('image_id')
            .whereRef('image_transfer.content_id', '=', 'image_content.id'),
        ),
      ),
    )
    .execute();
}
