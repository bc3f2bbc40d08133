/** Usage records of images: the bytes that they store, from the upload until the deletion. */
import { type ExistingResource, endUsage, type ListExistingResources, setUsage } from '#core/usage';
import type { Db, ImageCore, Tx } from './core.ts';
import { storedBytesOf } from './images/quotas.ts';
import type { ImageTables } from './tables.ts';

/** Call this after the image got or lost data, got a new owner, or was deleted. */
export async function recordImageUsage(core: ImageCore, tx: Tx, id: string): Promise<void> {
  const [row] = await stored(tx).where('image_image.id', '=', id).execute();
  const atUs = core.nowUs();
  if (row === undefined) await endUsage(tx, { kind: 'image', id }, atUs);
  else {
    const { facts, ...image } = usedOf(row);
    await setUsage(tx, { kind: 'image', ...image }, facts, atUs);
  }
}

export const currentImageUsage: ListExistingResources = async (db, afterId) => {
  const images = stored(db.$extendTables<ImageTables>());
  const rows = await images
    .where('image_image.id', '>', afterId)
    .orderBy('image_image.id')
    .limit(500)
    .execute();
  return rows.map(usedOf);
};

/** Images without an owner belong to the cloud, and are not counted. */
const stored = (db: Db | Tx) =>
  db
    .selectFrom('image_image')
    .leftJoin('image_content', 'image_content.id', 'image_image.content_id')
    .select(['image_image.id', 'owner', 'image_image.size', 'unpacked_bytes'])
    .where((row) => row.or([row('content_id', 'is not', null), row('staged_id', 'is not', null)]))
    .where('owner', 'is not', null);

const usedOf = (row: {
  id: string;
  owner: string | null;
  size: number | null;
  unpacked_bytes: number | null;
}): ExistingResource => ({
  id: row.id,
  projectId: row.owner ?? '',
  facts: { size_bytes: storedBytesOf(row) },
});
