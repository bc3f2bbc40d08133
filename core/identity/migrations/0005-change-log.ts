/**
 * `identity_change` lists the keys whose rows each epoch has changed. Triggers fill it, so it
 * includes cascaded deletes and the writes of API nodes of earlier releases.
 *
 * A change raises the epoch with its last statement, so its triggers write the stored epoch plus
 * one. Two changes cannot commit with the same epoch, because both update `identity_epoch`.
 */
import { sql } from 'kysely';
import { createIndex, createTable, isPostgres, type MigrationDb } from '#core/state';

/** The kind, the key column and, for tables that a login updates, the columns that matter. */
const watched: readonly (readonly [kind: string, key: string, columns?: string])[] = [
  ['project', 'id'],
  ['user', 'id', 'id, name, domain_id, enabled'],
  ['password', 'user_id', 'user_id, created_at_us, expires_at_us'],
  ['membership', 'user_id'],
  ['expiring_membership', 'user_id'],
  ['role', 'id'],
  ['implied_role', 'prior_role_id'],
  ['assignment', 'actor_id'],
  ['credential', 'access_hash'],
  ['application_credential', 'id'],
  ['access_rule', 'id'],
  [
    'trust',
    'id',
    'id, trustor_user_id, trustee_user_id, project_id, redelegated_trust_id, role_ids, impersonation, expires_at_us, redelegation_count',
  ],
  ['provider', 'id'],
  ['token_key', 'kid'],
  ['revocation', 'id'],
];

export async function createChangeLog(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_change')
    .text('kind row_key')
    .bigint('epoch')
    .index('epoch')
    .execute();
  await createIndex(db, 'identity_assignment', 'actor_id');
  for (const [kind, key, columns] of watched) {
    const note = (row: string) =>
      `insert into identity_change (kind, row_key, epoch)
       select '${kind}', ${row}.${key}, coalesce((select epoch from identity_epoch), 0) + 1
       where ${row}.${key} is not null;`;
    const on = `identity_${kind}`;
    const update = columns === undefined ? 'update' : `update of ${columns}`;
    const statements = isPostgres(db)
      ? [
          `create function ${on}_changed() returns trigger language plpgsql as $$ begin
             if tg_op <> 'INSERT' then ${note('old')} end if;
             if tg_op <> 'DELETE' then ${note('new')} end if;
             return null;
           end $$`,
          `create trigger ${on}_changed after insert or delete or ${update} on ${on}
           for each row execute function ${on}_changed()`,
        ]
      : [
          `create trigger ${on}_inserted after insert on ${on} begin ${note('new')} end`,
          `create trigger ${on}_deleted after delete on ${on} begin ${note('old')} end`,
          `create trigger ${on}_updated after ${update} on ${on} begin ${note('old')} ${note('new')} end`,
        ];
    for (const statement of statements) await sql.raw(statement).execute(db);
  }
}
