/** A generation that counts changes to a host's allocations, and unique migration numbers. */
import { addColumns, createIndex, type MigrationDb } from '#core/state';

export async function addGenerations(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_host').bigint('generation', { default: 0 }).execute();
  await createIndex(db, 'compute_migration', 'number', { unique: true });
}
