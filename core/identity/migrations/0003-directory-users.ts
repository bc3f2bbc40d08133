/** The external IDs of users from an LDAP directory. */
import { createTable, type MigrationDb } from '#core/state';

export async function createDirectoryUsers(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_directory_user')
    .text('user_id external_id')
    .primaryKey('user_id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .execute();
}
