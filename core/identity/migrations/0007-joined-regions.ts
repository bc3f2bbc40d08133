/** Tables that stay empty until a region join. `regions/journal.ts` adds the triggers. */
import { createTable, type MigrationDb } from '#core/state';

export async function createRegionTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_former_name')
    .text('kind name id new_name')
    .primaryKey('kind name')
    .execute();
  await createTable(db, 'identity_journal')
    .text('kind row_key')
    .bigint('epoch')
    .primaryKey('kind row_key')
    .execute();
}
