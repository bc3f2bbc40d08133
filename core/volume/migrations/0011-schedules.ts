/** Snapshot schedules, exports of snapshots, and the quota for the data of deleted parents. */
import { addColumns, createTable, type MigrationDb } from '#core/state';

export async function createSchedules(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume_schedule')
    .text('id user_id counts failure?')
    .bigint('set_at_us due_at_us visit_at_us missed_at_us resumed_at_us')
    .primaryKey('id')
    .foreignKey('id', 'volume', { onDelete: 'cascade' })
    .index('visit_at_us')
    .execute();
  await addColumns(db, 'volume_snapshot').bigint('scheduled', { default: 0 }).execute();
  await addColumns(db, 'volume_attachment').text('export_snapshot?').execute();
  await addColumns(db, 'volume').bigint('kept_gib', { default: 0 }).execute();
}
