/** Usage records of images: their size, from the upload until the deletion. */
import {
  type ExistingResource,
  endUsage,
  type ListExistingResources,
  setUsage,
} from '#cloud/usage';
import type { Db, ImageCore, Tx } from './core.ts';
import type { ImageTables } from './tables.ts';

/** Call this after the image got its content or a new owner, or was deleted. */
export async function recordImageUsage(core: ImageCore, tx: Tx, id: string): Promise<void> {
  const [row] = await stored(tx).where('id', '=', id).execute();
  const atUs = core.nowUs();
  if (row === undefined) await endUsage(tx, { kind: 'image', id }, atUs);
  else {
    const { facts, ...image } = usedOf(row);
    await setUsage(tx, { kind: 'image', ...image }, facts, atUs);
  }
}

export const currentImageUsage: ListExistingResources = async (db, afterId) => {
  const images = stored(db.$extendTables<ImageTables>());
  const rows = await images.where('id', '>', afterId).orderBy('id').limit(500).execute();
  return rows.map(usedOf);
};

/** Images without an owner belong to the cloud, and are not counted. */
const stored = (db: Db | Tx) =>
  db
    .selectFrom('image_image')
    .select(['id', 'owner', 'size'])
    .where('content_id', 'is not', null)
    .where('owner', 'is not', null);

const usedOf = (row: {
  id: string;
  owner: string | null;
  size: number | null;
}): ExistingResource => ({
  id: row.id,
  projectId: row.owner ?? '',
  facts: { size_bytes: row.size ?? 0 },
});
