/** Compute hosts in other processes, recorded for all controllers. */
import { createTable, type MigrationDb } from '#core/state';

export async function addMembers(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_member')
    .text('name', { primaryKey: true })
    .text('tunnel fingerprint', { unique: true })
    .bigint('created_at_us')
    .execute();
}
