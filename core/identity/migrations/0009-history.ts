/** The history of identity. Releases 0.4 to 0.6 created this schema without a migration. */
import { sql, type Transaction } from 'kysely';
import { isPostgres } from '#core/state';

const tables = [
  `create table if not exists identity_version (
     kind text not null, row_key text not null, version text not null,
     constraint identity_version_pk primary key (kind, row_key))`,
  `create table if not exists identity_branch (
     id text not null, region text not null, seq bigint not null, is_restore bigint not null,
     report text, epoch bigint not null,
     constraint identity_branch_pk primary key (id))`,
];

const on = 'identity_user_cutoff';

/** As in `0005-change-log.ts`. */
const note = (row: string) =>
  `insert into identity_change (kind, row_key, epoch)
   values ('user_cutoff', ${row}.user_id, coalesce((select epoch from identity_epoch), 0) + 1);`;

const sqliteTriggers = Object.entries({ insert: 'new', update: 'new', delete: 'old' }).map(
  ([event, row]) =>
    `create trigger if not exists ${on}_${event} after ${event} on ${on} begin ${note(row)} end`,
);

const postgresTrigger = `do $do$ begin
  if not exists (
    select from pg_trigger where tgrelid = '${on}'::regclass and tgname = '${on}_changed'
  ) then
    create or replace function ${on}_changed() returns trigger language plpgsql as $$ begin
      if tg_op = 'DELETE' then ${note('old')} else ${note('new')} end if;
      return null;
    end $$;
    create trigger ${on}_changed after insert or delete or update on ${on}
      for each row execute function ${on}_changed();
  end if;
end $do$`;

export async function createHistoryTables(db: Transaction<unknown>): Promise<void> {
  for (const statement of [...tables, ...(isPostgres(db) ? [postgresTrigger] : sqliteTriggers)])
    await sql.raw(statement).execute(db);
}
