/** The names that a region join changed, for each identity provider of the joining region. */
import { createTable, type MigrationDb } from '#core/state';

export async function createProviderAliases(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_provider_alias')
    .text('idp_id kind name new_name')
    .primaryKey('idp_id kind name')
    .foreignKey('idp_id', 'identity_provider', { suffix: 'fk', onDelete: 'cascade' })
    .execute();
}
