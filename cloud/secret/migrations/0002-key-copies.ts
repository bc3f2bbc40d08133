/** Secrets whose copy in the store is out of date. Every existing volume key starts as one, so the first start copies them all. */
import type { Transaction } from 'kysely';

type Tables = {
  secret_consumer: { id: string; owner_id: string; name: string };
  secret_stale_copy: { id: string; secret_id: string };
};

export async function createStaleCopies(transaction: Transaction<unknown>): Promise<void> {
  await transaction.schema
    .createTable('secret_stale_copy')
    .addColumn('id', 'text', (column) => column.primaryKey())
    .addColumn('secret_id', 'text', (column) => column.notNull())
    .execute();
  const db = transaction.$extendTables<Tables>();
  await db
    .insertInto('secret_stale_copy')
    .columns(['id', 'secret_id'])
    .expression(
      db.selectFrom('secret_consumer').select(['id', 'owner_id']).where('name', '=', 'volume'),
    )
    .execute();
}
