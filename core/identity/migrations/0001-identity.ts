/** Projects, users, groups, roles, the service catalog, credentials and tokens. */
import { sql } from 'kysely';
import { createTable, type MigrationDb } from '#core/state';

export async function createIdentityTables(db: MigrationDb): Promise<void> {
  await createActors(db);
  await createRoles(db);
  await createCatalog(db);
  await createCredentials(db);
  await createTokens(db);
}

async function createActors(db: MigrationDb): Promise<void> {
  // A domain has no `domain_id`, and a unique constraint treats nulls as distinct, so domain
  // names need an index of their own.
  await createTable(db, 'identity_project')
    .text('id domain_id? parent_id? name description tags extra')
    .bigint('enabled is_domain')
    .primaryKey('id')
    .foreignKey('domain_id', 'identity_project')
    .foreignKey('parent_id', 'identity_project')
    .unique('domain_id name', { suffix: 'name' })
    .index('name', {
      name: 'identity_domain_name',
      unique: true,
      where: sql<boolean>`is_domain = 1`,
    })
    .index('parent_id')
    .execute();
  await createTable(db, 'identity_user')
    .text('id domain_id name default_project_id? options extra')
    .bigint('enabled created_at_us failed_count failed_at_us?')
    .primaryKey('id')
    .foreignKey('domain_id', 'identity_project')
    .unique('domain_id name', { suffix: 'name' })
    .execute();
  await createTable(db, 'identity_password')
    .text('id user_id hash')
    .bigint('created_at_us expires_at_us?')
    .primaryKey('id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .index('user_id')
    .execute();
  await createTable(db, 'identity_group')
    .text('id domain_id name description extra')
    .primaryKey('id')
    .foreignKey('domain_id', 'identity_project')
    .unique('domain_id name', { suffix: 'name' })
    .execute();
  await createTable(db, 'identity_membership')
    .text('user_id group_id')
    .primaryKey('user_id group_id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .foreignKey('group_id', 'identity_group', { onDelete: 'cascade' })
    .index('group_id')
    .execute();
}

async function createRoles(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_role')
    .text('id domain_id name description? options extra')
    .primaryKey('id')
    .unique('domain_id name', { suffix: 'name' })
    .execute();
  await createTable(db, 'identity_implied_role')
    .text('prior_role_id implied_role_id')
    .primaryKey('prior_role_id implied_role_id')
    .foreignKey('prior_role_id', 'identity_role', { suffix: 'prior', onDelete: 'cascade' })
    .foreignKey('implied_role_id', 'identity_role', { suffix: 'implied', onDelete: 'cascade' })
    .execute();
  // Actors and targets have two possible tables each, so they have no foreign keys. The code
  // deletes their assignments in the same transaction.
  await createTable(db, 'identity_assignment')
    .text('actor_type actor_id target_type target_id role_id')
    .bigint('inherited')
    .primaryKey('actor_type actor_id target_type target_id role_id inherited')
    .foreignKey('role_id', 'identity_role', { onDelete: 'cascade' })
    .index('target_type target_id')
    .index('role_id')
    .execute();
}

async function createCatalog(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_region')
    .text('id description parent_region_id? extra')
    .primaryKey('id')
    .foreignKey('parent_region_id', 'identity_region', { suffix: 'parent' })
    .execute();
  await createTable(db, 'identity_service')
    .text('id type name description? extra')
    .bigint('enabled')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_endpoint')
    .text('id service_id interface region_id? url extra')
    .bigint('enabled')
    .primaryKey('id')
    .foreignKey('service_id', 'identity_service', { onDelete: 'cascade' })
    .foreignKey('region_id', 'identity_region')
    .index('service_id')
    .execute();
}

async function createCredentials(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_credential')
    .text('id user_id project_id? type sealed_blob extra')
    .primaryKey('id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .index('user_id')
    .index('project_id')
    .execute();
  await createTable(db, 'identity_application_credential')
    .text('id user_id project_id name description? secret_hash role_ids access_rules?')
    .bigint('expires_at_us? unrestricted')
    .primaryKey('id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .unique('user_id name', { suffix: 'name' })
    .execute();
}

async function createTokens(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_token_key')
    .text('kid public_key sealed_private_key')
    .bigint('created_at_us retired_at_us?')
    .primaryKey('kid')
    .execute();
  await createTable(db, 'identity_revocation')
    .text('id audit_id? audit_chain_id? user_id?')
    .bigint('issued_before_us? forget_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_epoch').bigint('id epoch').primaryKey('id').execute();
}
