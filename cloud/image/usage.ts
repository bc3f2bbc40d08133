/** What images cost: their bytes, from when they have any until they are gone. */
import { endUsage, type PageOfUsed, setUsage, type UsedNow } from '#cloud/usage';
import type { Db, ImageCore, Tx } from './core.ts';
import type { ImageTables } from './tables.ts';

/** Call it after the image got its content or another owner, or was deleted. */
export async function follow(core: ImageCore, tx: Tx, id: string): Promise<void> {
  const [row] = await stored(tx).where('id', '=', id).execute();
  const atUs = core.nowUs();
  if (row === undefined) await endUsage(tx, { kind: 'image', id }, atUs);
  else {
    const { facts, ...image } = usedOf(row);
    await setUsage(tx, { kind: 'image', ...image }, facts, atUs);
  }
}

/** For the first start of a program that writes usage down. */
export const imagesNow: PageOfUsed = async (db, afterId) => {
  const images = stored(db.$extendTables<ImageTables>());
  const rows = await images.where('id', '>', afterId).orderBy('id').limit(500).execute();
  return rows.map(usedOf);
};

/** Images of nobody are the cloud's own. */
const stored = (db: Db | Tx) =>
  db
    .selectFrom('image_image')
    .select(['id', 'owner', 'size'])
    .where('content_id', 'is not', null)
    .where('owner', 'is not', null);

const usedOf = (row: { id: string; owner: string | null; size: number | null }): UsedNow => ({
  id: row.id,
  projectId: row.owner ?? '',
  facts: { size_bytes: row.size ?? 0 },
});
