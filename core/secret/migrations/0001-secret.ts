/** Secrets, their metadata, ACLs and consumers, containers, orders and secret stores. */
import { createTable, type MigrationDb } from '#core/state';

export async function createSecretTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'secret')
    .text('id project_id creator_id name? secret_type algorithm? mode? content_type? payload?')
    .text('sealed_key?')
    .bigint('bit_length? expires_at_us? created_at_us updated_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .execute();
  await createTable(db, 'secret_metadatum')
    .text('secret_id name value')
    .primaryKey('secret_id name')
    .foreignKey('secret_id', 'secret', { onDelete: 'cascade' })
    .execute();
  await createTable(db, 'secret_acl')
    .text('owner_id operation users_json')
    .bigint('project_access created_at_us updated_at_us')
    .primaryKey('owner_id operation')
    .execute();
  await createTable(db, 'secret_consumer')
    .text('id owner_id project_id name kind target')
    .bigint('created_at_us updated_at_us')
    .primaryKey('id')
    .unique('owner_id name kind target', { suffix: 'once' })
    .execute();
  await createTable(db, 'secret_container')
    .text('id project_id creator_id name? type')
    .bigint('created_at_us updated_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .execute();
  await createTable(db, 'secret_container_member')
    .text('container_id secret_id name')
    .primaryKey('container_id secret_id name')
    .foreignKey('container_id', 'secret_container', { onDelete: 'cascade' })
    .execute();
  await createTable(db, 'secret_order')
    .text('id project_id creator_id type meta_json secret_id? container_id? failure?')
    .bigint('created_at_us updated_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .execute();
  await createTable(db, 'secret_store')
    .text('id name')
    .bigint('created_at_us')
    .primaryKey('id')
    .unique('name', { suffix: 'name' })
    .execute();
  await createTable(db, 'secret_preferred_store')
    .text('project_id store_id')
    .primaryKey('project_id')
    .execute();
}
