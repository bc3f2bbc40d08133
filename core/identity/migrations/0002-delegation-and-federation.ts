/**
 * Options, trusts, access rules, limits, policies, endpoint filters, domain configuration, OAuth
 * consumers and federation.
 */
import { addColumns, createIndex, createTable, type MigrationDb } from '#core/state';

export async function createDelegationTables(db: MigrationDb): Promise<void> {
  await alterFirstTables(db);
  await createTrusts(db);
  await createLimits(db);
  await createPolicies(db);
  await createEndpointFilters(db);
  await createDomainConfig(db);
  await createFederation(db);
}

async function alterFirstTables(db: MigrationDb): Promise<void> {
  await addColumns(db, 'identity_project').text('options', { default: '{}' }).execute();
  // 1 if the user chose the password, 0 if an administrator did.
  await addColumns(db, 'identity_password').bigint('self_service', { default: 0 }).execute();
  await addColumns(db, 'identity_user').bigint('last_active_at_us?').execute();
  // An EC2 credential is looked up by its access key, which can change while its ID stays.
  await addColumns(db, 'identity_credential').text('access_hash?').execute();
  const credentials = db.$extendTables<{
    identity_credential: { id: string; type: string; access_hash: string | null };
  }>();
  await credentials
    .updateTable('identity_credential')
    .set((set) => ({ access_hash: set.ref('id') }))
    .where('type', '=', 'ec2')
    .execute();
  await createIndex(db, 'identity_credential', 'access_hash', { unique: true });
}

async function createTrusts(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_trust')
    .text('id trustor_user_id trustee_user_id project_id? redelegated_trust_id? role_ids extra')
    .bigint('impersonation expires_at_us? remaining_uses? redelegation_count')
    .primaryKey('id')
    .foreignKey('trustor_user_id', 'identity_user', { suffix: 'trustor', onDelete: 'cascade' })
    .foreignKey('trustee_user_id', 'identity_user', { suffix: 'trustee', onDelete: 'cascade' })
    .foreignKey('redelegated_trust_id', 'identity_trust', {
      suffix: 'redelegated',
      onDelete: 'cascade',
    })
    .index('trustor_user_id')
    .index('trustee_user_id')
    .index('project_id')
    .execute();
  await createTable(db, 'identity_access_rule')
    .text('id user_id service method path')
    .primaryKey('id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .unique('user_id service method path', { suffix: 'once' })
    .execute();
}

async function createLimits(db: MigrationDb): Promise<void> {
  // An empty `region_id` means all regions. A null would escape the unique constraint.
  await createTable(db, 'identity_registered_limit')
    .text('id service_id region_id resource_name description?')
    .bigint('default_limit')
    .primaryKey('id')
    .foreignKey('service_id', 'identity_service', { onDelete: 'cascade' })
    .unique('service_id region_id resource_name', { suffix: 'once' })
    .execute();
  await createTable(db, 'identity_limit')
    .text('id registered_limit_id target_type target_id description?')
    .bigint('resource_limit')
    .primaryKey('id')
    .foreignKey('registered_limit_id', 'identity_registered_limit', {
      suffix: 'registered',
      onDelete: 'cascade',
    })
    .foreignKey('target_id', 'identity_project', { onDelete: 'cascade' })
    .unique('registered_limit_id target_id', { suffix: 'once' })
    .index('target_id')
    .execute();
}

async function createPolicies(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_policy').text('id type blob extra').primaryKey('id').execute();
  // An endpoint, a service, or a service in a region has one policy. Unused columns are empty.
  await createTable(db, 'identity_policy_association')
    .text('policy_id endpoint_id service_id region_id')
    .primaryKey('endpoint_id service_id region_id')
    .foreignKey('policy_id', 'identity_policy', { onDelete: 'cascade' })
    .execute();
}

async function createEndpointFilters(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_endpoint_group')
    .text('id name description? filters')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_project_endpoint')
    .text('endpoint_id project_id')
    .primaryKey('endpoint_id project_id')
    .foreignKey('endpoint_id', 'identity_endpoint', { onDelete: 'cascade' })
    .foreignKey('project_id', 'identity_project', { onDelete: 'cascade' })
    .execute();
  await createTable(db, 'identity_project_endpoint_group')
    .text('endpoint_group_id project_id')
    .primaryKey('endpoint_group_id project_id')
    .foreignKey('endpoint_group_id', 'identity_endpoint_group', {
      suffix: 'group',
      onDelete: 'cascade',
    })
    .foreignKey('project_id', 'identity_project', { onDelete: 'cascade' })
    .execute();
}

async function createDomainConfig(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_domain_config')
    .text('domain_id group_name option_name value')
    .bigint('sensitive')
    .primaryKey('domain_id group_name option_name')
    .foreignKey('domain_id', 'identity_project', { onDelete: 'cascade' })
    .execute();
}

async function createFederation(db: MigrationDb): Promise<void> {
  await createTable(db, 'identity_consumer')
    .text('id description? sealed_secret extra')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_provider')
    .text('id domain_id description? remote_ids')
    .bigint('enabled authorization_ttl?')
    .primaryKey('id')
    .foreignKey('domain_id', 'identity_project', { onDelete: 'cascade' })
    .execute();
  await createTable(db, 'identity_mapping')
    .text('id rules schema_version')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_protocol')
    .text('idp_id id mapping_id remote_id_attribute?')
    .primaryKey('idp_id id')
    .foreignKey('idp_id', 'identity_provider', { suffix: 'provider', onDelete: 'cascade' })
    .execute();
  await createTable(db, 'identity_service_provider')
    .text('id auth_url sp_url description? relay_state_prefix')
    .bigint('enabled')
    .primaryKey('id')
    .execute();
  await createTable(db, 'identity_federated_user')
    .text('user_id idp_id protocol_id unique_id display_name?')
    .primaryKey('idp_id protocol_id unique_id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .foreignKey('idp_id', 'identity_provider', { suffix: 'provider', onDelete: 'cascade' })
    .index('user_id')
    .execute();
  // Such a membership expires `authorization_ttl` after the provider last asserted it.
  await createTable(db, 'identity_expiring_membership')
    .text('user_id group_id idp_id')
    .bigint('verified_at_us expires_at_us')
    .primaryKey('user_id group_id idp_id')
    .foreignKey('user_id', 'identity_user', { onDelete: 'cascade' })
    .foreignKey('group_id', 'identity_group', { onDelete: 'cascade' })
    .foreignKey('idp_id', 'identity_provider', { suffix: 'provider', onDelete: 'cascade' })
    .execute();
}
