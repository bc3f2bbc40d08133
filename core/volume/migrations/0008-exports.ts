/** Exports as attachments, and what the adoption of standalone volumes needs. */
import { sql } from 'kysely';
import { addColumns, createIndex, createTable, type MigrationDb } from '#core/state';

export async function addExports(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_attachment').text('export_name? export_protocol?').execute();
  await addColumns(db, 'volume').bigint('needs_adoption', { default: 0 }).execute();
  // Earlier releases changed these volumes in the engine without recording it here.
  await sql`update volume set needs_adoption = 1`.execute(db);
  await createIndex(db, 'volume', 'needs_adoption');
  await createTable(db, 'volume_unmanaged').text('id').primaryKey('id').execute();
}
