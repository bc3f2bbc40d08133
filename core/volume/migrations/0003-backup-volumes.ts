/** A backup records its volume's attributes. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addBackupVolumes(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_backup').text('volume_json', { default: '{}' }).execute();
}
