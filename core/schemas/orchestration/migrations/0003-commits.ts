/**
 * A stack commits to a revision before it deletes the resources that the revision replaces. A
 * nested stack may have to wait for that commit.
 */
import { sql } from 'kysely';
import { addColumns, type MigrationDb } from '#core/state';

export async function addCommits(db: MigrationDb): Promise<void> {
  await addColumns(db, 'stack').bigint('committed has_leftovers', { default: 0 }).execute();
  await sql`update stack set committed = settled`.execute(db);
}
