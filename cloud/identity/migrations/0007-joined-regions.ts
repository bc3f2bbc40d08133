/** Tables of a joined region. They stay empty in a cloud that has joined none; `regions/journal.ts` adds the triggers. */
import type { Transaction } from 'kysely';
import { table } from './columns.ts';

export async function createRegionTables(db: Transaction<unknown>): Promise<void> {
  await table(db, 'identity_former_name', ['kind', 'name', 'id', 'new_name'])
    .addPrimaryKeyConstraint('identity_former_name_pk', ['kind', 'name'])
    .execute();
  await table(db, 'identity_journal', ['kind', 'row_key'], ['epoch'])
    .addPrimaryKeyConstraint('identity_journal_pk', ['kind', 'row_key'])
    .execute();
}
