/** Each project stores its own copy of a file, so several contents may have one hash. */
import { createIndex, type MigrationDb } from '#core/state';

export async function allowEqualHashes(db: MigrationDb): Promise<void> {
  await db.schema.dropIndex('image_content_by_sha512').execute();
  await createIndex(db, 'image_content', 'sha512');
}
