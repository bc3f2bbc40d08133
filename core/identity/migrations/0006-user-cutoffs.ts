/**
 * The last time at which all tokens of a user were revoked. A revocation is deleted when its tokens
 * have expired, but delegations do not expire. Where it is already deleted, the password's creation
 * time is used instead.
 */
import { sql } from 'kysely';
import { createTable, type MigrationDb } from '#core/state';

export async function createUserCutoffs(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_user_cutoff')
    .text('user_id')
    .bigint('issued_before_us')
    .primaryKey('user_id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .execute();
  await sql`
    insert into identity_user_cutoff (user_id, issued_before_us)
    select user_id, max(at_us) from (
      select user_id, issued_before_us as at_us from identity_revocation
      union all select user_id, created_at_us - 1 from identity_password
    ) as ends
    where user_id in (select id from identity_user)
    group by user_id`.execute(db);
}
