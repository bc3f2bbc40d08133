/** A stack commits to a revision before it deletes what that revision replaces; a nested stack may have to wait for that. */
import { sql, type Transaction } from 'kysely';

export async function addCommits(db: Transaction<unknown>): Promise<void> {
  for (const name of ['committed', 'has_leftovers'])
    await db.schema
      .alterTable('stack')
      .addColumn(name, 'bigint', (column) => column.notNull().defaultTo(0))
      .execute();
  await sql`update stack set committed = settled`.execute(db);
}
