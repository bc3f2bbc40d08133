/** The operation `image.volume`, which creates the one volume of a content. */
import Type from 'typebox';
import { Failure } from '#common';
import { isCompressed } from '#core/disk-files/decompress';
import type { Converter } from '#core/disk-files/qemu-img';
import { declareWorkflow, type Workflow } from '#core/operations';
import { findRow, tablesOf, updateRows } from '#core/state';
import { hasObject, openContent } from '../content/contents.ts';
import type { Db, ImageCore, Tx } from '../core.ts';
import type { ImageRecord } from '../images/records.ts';
import { recordUnpacked } from '../images/unpacked.ts';
import type { ContentRow, ImageTables } from '../tables.ts';
import { withDetailedMessage } from './reasons.ts';
import { type MadeVolume, makeVolume } from './volume.ts';

const Input = Type.Object({ contentId: Type.String() });

/** Returns the image's content, after requesting its volume if it has none yet. */
export async function ensureImageDisk(core: ImageCore, image: ImageRecord): Promise<ContentRow> {
  const read = (db: Db) =>
    db
      .selectFrom('image_content')
      .selectAll()
      .where('id', '=', image.content_id ?? '')
      .executeTakeFirstOrThrow();
  const content = await read(core.db);
  const mayBeCompressed = image.container_format === 'compressed';
  if (mayBeCompressed && (await isCompressed(await openContent(core, content.id)))) {
    const message = `Image ${image.id} is a compressed file, and cannot be used as a disk. Unpack it, and upload it with the container format bare`;
    throw new Failure('conflict', 'image-without-disk', message);
  }
  if (content.volume_state !== 'none') return content;
  return await core.change(async (tx) => {
    await requestImageVolume(core, tx, content, image.owner);
    return await read(tx);
  });
}

/** Starts the creation of a content's volume, unless it has one or cannot have one. */
export async function requestImageVolume(
  core: ImageCore,
  tx: Tx,
  content: ContentRow,
  owner: string | null,
): Promise<void> {
  const able = core.volumes !== undefined && core.settings.volumes;
  const hasDisk = content.format !== 'ovf' && (content.size ?? 0) > 0;
  if (!able || !hasDisk) return;
  // `content` may be stale, and two operations would delete each other's volume.
  const { numUpdatedRows } = await tx
    .updateTable('image_content')
    .set({ volume_state: 'wanted', volume_reason: '' })
    .where('id', '=', content.id)
    .where('state', '=', 'stored')
    .where('volume_state', 'in', ['none', 'failed'])
    .executeTakeFirst();
  if (numUpdatedRows === 0n) return;
  await core.operations.start(
    {
      workflow: 'image.volume',
      input: { contentId: content.id },
      projectId: owner ?? undefined,
      resource: { type: 'image-content', id: content.id },
    },
    tx,
  );
}

export function volumeWorkflow(core: ImageCore, converter: Converter): Workflow {
  return declareWorkflow({
    name: 'image.volume',
    input: Input,
    steps: [
      {
        name: 'convert',
        timeoutMs: 2 * core.settings.convertTimeoutMs,
        retriesMax: 3,
        run: ({ input, signal, progress }) =>
          withDetailedMessage(async () => {
            const created = await makeVolume(core, converter, input.contentId, {
              signal,
              progress,
            });
            if (created === undefined) return undefined;
            return {
              commit: (transaction) =>
                recordVolume(core, tablesOf<ImageTables>(transaction), input.contentId, created),
            };
          }),
        undo: async ({ input }) => {
          if (await isSpare(core, input.contentId)) await core.volumes?.delete(input.contentId);
          return undefined;
        },
      },
      {
        name: 'release',
        timeoutMs: 300_000,
        retriesMax: 100,
        run: async ({ input }) => {
          await releaseObject(core, input.contentId);
          return undefined;
        },
      },
    ],
    // From here on, the volume may be the only copy of the data.
    pointOfNoReturn: 'release',
    ended: async (transaction, { state, error }, { contentId }) => {
      const tx = tablesOf<ImageTables>(transaction);
      await core.quotas.release(tx, contentId);
      if (state === 'succeeded') return await clearVolumeRequest(tx, contentId);
      await tx
        .updateTable('image_content')
        .set({
          volume_state: 'failed',
          volume_reason: (
            error?.message ?? 'The conversion was cancelled. Upload the image again.'
          ).slice(0, 1_000),
        })
        .where('id', '=', contentId)
        .execute();
    },
  });
}

/** Whether the volume can be deleted: no later operation created it, and the object exists. */
async function isSpare(core: ImageCore, contentId: string): Promise<boolean> {
  const row = await findRow(core.db, 'image_content', { id: contentId }, ['volume_state']);
  if (row === undefined) return true;
  return row.volume_state === 'wanted' && (await hasObject(core, contentId));
}

async function recordVolume(
  core: ImageCore,
  tx: Tx,
  contentId: string,
  created: MadeVolume,
): Promise<void> {
  if (created.virtualBytes !== undefined) {
    const size = { virtual_size: created.virtualBytes };
    await updateRows(tx, 'image_content', { id: contentId }, size);
    await updateRows(tx, 'image_image', { content_id: contentId }, size);
  }
  await tx
    .updateTable('image_content')
    .set({
      volume_state: 'made',
      volume_id: created.volumeId,
      ...(created.holdsBytes ? { source: JSON.stringify({ kind: 'volume' }) } : {}),
    })
    .where('id', '=', contentId)
    .execute();
  await recordUnpacked(core, tx, contentId, created.unpackedBytes);
}

/** The content was dropped while the operation was queued. */
async function clearVolumeRequest(tx: Tx, contentId: string): Promise<void> {
  await tx
    .updateTable('image_content')
    .set({ volume_state: 'none' })
    .where('id', '=', contentId)
    .where('volume_state', '=', 'wanted')
    .execute();
}

/** Deletes the object if the volume has the same bytes, so a raw image is stored once. */
async function releaseObject(core: ImageCore, contentId: string): Promise<void> {
  const row = await findRow(core.db, 'image_content', { id: contentId }, ['source']);
  if (row !== undefined && row.source !== null) await core.store.delete(contentId);
}
