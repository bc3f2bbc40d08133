/**
 * The order in which audit records arrive, which their times do not give: a record of the outbox
 * can arrive hours after later records.
 *
 * Invariant: no record appears before a cursor that a reader holds, because a writer takes its
 * numbers under a lock that lasts until it commits.
 */
import type { Kysely } from 'kysely';
import type { State } from '#core/state';
import type { AuditRow, JournalTables } from './migrations.ts';

/** The name of the cursor at the end of the log. */
export const lastCursor = '';

/** Ignores the records that the log already has. */
export function appendAudit(state: State, rows: readonly Omit<AuditRow, 'seq'>[]): Promise<void> {
  const append = async (db: Kysely<JournalTables>) => {
    const last = (await findCursor(db, lastCursor)) ?? 0;
    await saveCursor(db, lastCursor, last + rows.length);
    await db
      .insertInto('audit')
      .values(rows.map((row, at) => ({ ...row, seq: last + at + 1 })))
      .onConflict((conflict) => conflict.doNothing())
      .execute();
  };
  return state.transaction((db) => append(db.$extendTables<JournalTables>()), { lock: 'audit' });
}

export async function findCursor(
  db: Kysely<JournalTables>,
  name: string,
): Promise<number | undefined> {
  const query = db.selectFrom('audit_cursor').select('seq').where('name', '=', name);
  return (await query.executeTakeFirst())?.seq;
}

export async function saveCursor(
  db: Kysely<JournalTables>,
  name: string,
  seq: number,
): Promise<void> {
  await db
    .insertInto('audit_cursor')
    .values({ name, seq })
    .onConflict((conflict) => conflict.column('name').doUpdateSet({ seq }))
    .execute();
}
