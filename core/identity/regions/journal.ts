/** The epoch of each row's last change. Triggers fill `identity_journal`, to include cascades. */
import { sql, type Transaction } from 'kysely';
import { isPostgres } from '#core/state';
import { epochsLogged, storedEpoch } from '../facts/stored-facts.ts';
import type { Db } from '../tables.ts';
import { type Kind, kinds, type RowChange, replicatedTables } from './replicated-tables.ts';

export type RowAddress = Pick<RowChange, 'kind' | 'key'>;

/** Not a migration, so that clouds without joined regions do not pay for the triggers. */
export async function ensureTriggers(db: Transaction<unknown>): Promise<void> {
  const array = isPostgres(db) ? 'json_build_array' : 'json_array';
  for (const kind of kinds) {
    const on = `identity_${kind}`;
    const note = (row: 'old' | 'new') => {
      const columns = replicatedTables[kind].key.map((column) => `${row}.${column}`).join(', ');
      return `insert into identity_journal (kind, row_key, epoch)
        values ('${kind}', cast(${array}(${columns}) as text), (select epoch + 1 from identity_epoch))
        on conflict (kind, row_key) do update set epoch = excluded.epoch;`;
    };
    const trigger = (event: string, body: string) =>
      `create trigger if not exists ${on}_journal_${event} after ${event} on ${on} begin ${body} end`;
    const statements = isPostgres(db)
      ? [
          `create or replace function ${on}_journal() returns trigger language plpgsql as $$ begin
             if tg_op <> 'INSERT' then ${note('old')} end if;
             if tg_op <> 'DELETE' then ${note('new')} end if;
             return null;
           end $$`,
          `drop trigger if exists ${on}_journal on ${on}`,
          `create trigger ${on}_journal after insert or delete or update on ${on}
           for each row execute function ${on}_journal()`,
        ]
      : [
          trigger('insert', note('new')),
          trigger('delete', note('old')),
          trigger('update', note('old') + note('new')),
        ];
    for (const statement of statements) await sql.raw(statement).execute(db);
  }
}

/** Rows changed after `from`. Lockout counters bypass `change`, and get the next epoch. */
export async function journalSince(
  db: Db,
  from: number,
): Promise<(RowAddress & { epoch: number })[]> {
  const entries = await db
    .selectFrom('identity_journal')
    .selectAll()
    .where('epoch', '>', from)
    .execute();
  // PostgreSQL puts spaces into the array.
  return entries.map(({ kind, row_key, epoch }) => ({
    kind: kind as Kind,
    key: JSON.stringify(JSON.parse(row_key)),
    epoch,
  }));
}

/**
 * Call first in a change, so that the counters written since the last change are not part of this
 * change.
 */
export async function settleJournal(db: Db): Promise<void> {
  const epoch = await storedEpoch(db);
  await db.updateTable('identity_journal').set({ epoch }).where('epoch', '>', epoch).execute();
}

export const isInJournal = (from: number, epoch: number): boolean => epoch - from < epochsLogged;

export async function trimJournal(db: Db, epoch = Number.MAX_SAFE_INTEGER): Promise<void> {
  await db
    .deleteFrom('identity_journal')
    .where('epoch', '<=', epoch - epochsLogged)
    .execute();
}
