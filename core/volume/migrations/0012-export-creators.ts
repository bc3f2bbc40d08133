/** The user with whose access an export ends. Earlier releases did not record one. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addExportCreators(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_attachment').text('export_creator?').execute();
}
