/** A disk records its image, because a server can be requested before the image's volume exists. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addDiskImages(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_disk').text('image_id?').execute();
}
