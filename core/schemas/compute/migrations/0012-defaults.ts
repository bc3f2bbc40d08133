/** Defaults that depend on what the cloud had when it was upgraded. */
import { createTable, type MigrationDb } from '#core/state';

export async function addDefaults(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_default')
    .text('name', { primaryKey: true })
    .text('value')
    .execute();
}
