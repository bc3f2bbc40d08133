/** The key with which a backup of an encrypted volume is decrypted. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addBackupKeys(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_backup').text('encryption_key_id?').execute();
}
