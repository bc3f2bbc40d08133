/**
 * The list of secrets whose copy in the object store is out of date. Every existing volume key is
 * added to it, so the next start copies them all.
 */
import { createTable, type MigrationDb } from '#core/state';

type Tables = {
  secret_consumer: { id: string; owner_id: string; name: string };
  secret_stale_copy: { id: string; secret_id: string };
};

export async function createStaleCopies(db: MigrationDb): Promise<void> {
  await createTable(db, 'secret_stale_copy')
    .text('id', { primaryKey: true })
    .text('secret_id')
    .execute();
  const tables = db.$extendTables<Tables>();
  await tables
    .insertInto('secret_stale_copy')
    .columns(['id', 'secret_id'])
    .expression(
      tables.selectFrom('secret_consumer').select(['id', 'owner_id']).where('name', '=', 'volume'),
    )
    .execute();
}
