/** The encrypted password that a guest has posted to the metadata service. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addPasswords(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_server').text('password?').execute();
}
