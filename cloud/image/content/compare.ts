/** Compares the images with the storage after a database restore. */

import type { StoredContent } from '#core/disk-files/stored-content';
import {
  type Adoption,
  type Difference,
  type Differences,
  inPages,
  orUnchecked,
  unlessMissing,
} from '#core/operations';
import { findRow } from '#core/state';
import type { ImageCore } from '../core.ts';
import { reserve } from '../images/quotas.ts';
import { localImages } from '../local.ts';
import type { ImageRow } from '../tables.ts';
import { recordImageUsage } from '../usage.ts';
import { openContent, releaseContent } from './contents.ts';

export interface ImageComparison {
  /** The names of image data in the storage, as an object or as a volume. */
  readonly storedIds: AsyncIterable<string>;
  /** The owner of adopted images if no project is specified. */
  readonly defaultOwner: string | null;
}

const lost =
  'The image data was deleted before the control plane was restored. Upload the data again.';

export async function* compareImages(core: ImageCore, comparison: ImageComparison): Differences {
  const images = inPages((afterId, limit) =>
    core.db
      .selectFrom('image_image')
      .selectAll()
      .where('id', '>', afterId)
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  for await (const image of images)
    yield* orUnchecked(
      { resource: 'image', id: image.id, projectId: image.owner ?? undefined },
      compareImage(core, image),
    );
  const restoredUs = (await core.operations.restore.recovery())?.sinceUs ?? 0;
  for await (const id of comparison.storedIds) {
    const row = await findRow(core.db, 'image_content', { id });
    const isUnfinished = row?.size === null && row.created_at_us < restoredUs;
    if (row === undefined || isUnfinished)
      yield* unknownContent(core, comparison, { id, isUnfinished });
  }
}

async function* compareImage(core: ImageCore, image: ImageRow): Differences {
  const contentId = image.content_id ?? image.staged_id;
  if (contentId === null || (await unlessMissing(openContent(core, contentId))) !== undefined)
    return;
  yield {
    resource: 'image',
    id: image.id,
    projectId: image.owner ?? undefined,
    kind: 'missing',
    detail: `${JSON.stringify(image.name ?? '')} has no data in the storage`,
    repair: () => markKilled(core, image, contentId),
  };
}

/** Also releases the content, or a new upload of the same data would be deduplicated to it. */
async function markKilled(core: ImageCore, image: ImageRow, contentId: string): Promise<string> {
  await core.change(async (tx) => {
    const { numUpdatedRows } = await tx
      .updateTable('image_image')
      .set({
        state: 'killed',
        reason: lost,
        content_id: null,
        staged_id: null,
        updated_at_us: core.nowUs(),
      })
      .where('id', '=', image.id)
      .where((where) =>
        where.or([where('content_id', '=', contentId), where('staged_id', '=', contentId)]),
      )
      .executeTakeFirst();
    if (numUpdatedRows === 0n) return;
    await reserve(core, tx, image, { size_total: 0, stage_total: 0 });
    await recordImageUsage(core, tx, image.id);
    await releaseContent(tx, contentId);
  });
  return 'its status is now killed';
}

async function* unknownContent(
  core: ImageCore,
  { defaultOwner }: ImageComparison,
  { id, isUnfinished }: { readonly id: string; readonly isUnfinished: boolean },
): AsyncIterable<Difference> {
  const content = await findStored(core, id);
  if (content === undefined) return;
  const remove = async () => {
    await core.volumes?.delete(id);
    await core.store.delete(id);
  };
  const adopt = async ({ projectId }: Adoption) => {
    const spec = {
      id,
      name: `recovered-${id}`,
      owner: projectId ?? defaultOwner,
      visibility: 'shared',
    } as const;
    const { sizeBytes } = content;
    const image = await localImages(core).create(spec, content.read(0, sizeBytes), sizeBytes);
    await remove();
    return `it is now image ${image.id} of project ${spec.owner}`;
  };
  const what = isUnfinished
    ? 'were being uploaded at the time of the backup'
    : 'are in the storage but belong to no image';
  yield {
    resource: 'image',
    id,
    kind: isUnfinished ? 'pending' : 'unknown',
    atRisk: isUnfinished,
    detail: `${content.sizeBytes} bytes of image data ${what}`,
    adopt,
    delete: () => remove().then(() => 'deleted'),
  };
}

async function findStored(core: ImageCore, id: string): Promise<StoredContent | undefined> {
  const object = await unlessMissing(core.store.open(id));
  return object ?? (core.volumes && (await unlessMissing(core.volumes.open(id))));
}
