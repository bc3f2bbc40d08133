/** A backup that an administrator imported may be stored in another project's account. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addBackupProjects(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_backup').text('place_project_id?').execute();
}
