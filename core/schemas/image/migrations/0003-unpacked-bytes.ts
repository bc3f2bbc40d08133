/** The bytes that the volume of a content stores beside its file. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addUnpackedBytes(db: MigrationDb): Promise<void> {
  await addColumns(db, 'image_content').bigint('unpacked_bytes?').execute();
}
