/** The files injected into a server at creation. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addFiles(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_server').text('files_json?').execute();
}
