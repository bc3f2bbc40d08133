/** What a region join renamed, for each identity provider that the joining region brought along. */
import type { Transaction } from 'kysely';
import { table } from './columns.ts';

export async function createProviderAliases(db: Transaction<unknown>): Promise<void> {
  await table(db, 'identity_provider_alias', ['idp_id', 'kind', 'name', 'new_name'])
    .addPrimaryKeyConstraint('identity_provider_alias_pk', ['idp_id', 'kind', 'name'])
    .addForeignKeyConstraint(
      'identity_provider_alias_fk',
      ['idp_id'],
      'identity_provider',
      ['id'],
      (key) => key.onDelete('cascade'),
    )
    .execute();
}
