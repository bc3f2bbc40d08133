/**
 * The last time at which all tokens of a user were revoked. Revocations are deleted when the tokens that they cover
 * have expired, but delegations do not expire. Where the revocation is gone already, the password's age stands in.
 */
import { sql, type Transaction } from 'kysely';
import { table } from './columns.ts';

export async function createUserCutoffs(db: Transaction<unknown>): Promise<void> {
  await table(db, 'identity_user_cutoff', ['user_id'], ['issued_before_us'])
    .addPrimaryKeyConstraint('identity_user_cutoff_pk', ['user_id'])
    .addForeignKeyConstraint(
      'identity_user_cutoff_user',
      ['user_id'],
      'identity_user',
      ['id'],
      (on) => on.onDelete('cascade'),
    )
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
