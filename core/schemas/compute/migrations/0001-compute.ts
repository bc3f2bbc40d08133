/** Servers with their disks and ports, flavors, key pairs, hosts, placement and server history. */
import { createIndex, createTable, type MigrationDb } from '#core/state';

export async function createComputeTables(db: MigrationDb): Promise<void> {
  await createServers(db);
  await createOtherTables(db);
  await createIndexes(db);
}

async function createServers(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_server')
    .text('id project_id user_id name hostname description? flavor_id flavor_json image_id?')
    .text('image_json key_name? key_data? user_data? metadata_json tags_json zone? host?')
    .text('reservation_id access_ip_v4 access_ip_v6 disk_config locked_by? locked_reason? power')
    .text('mode group_id? groups_json hints_json before_json operation_id? operation_kind?')
    .text('failure?')
    .bigint('config_drive launch_index made failed_at_us? created_at_us updated_at_us')
    .bigint('launched_at_us? deleted_at_us?')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_disk')
    .text('id server_id kind volume_id device source_id? tag?')
    .bigint('boot_index? size_gib delete_on_termination connected created_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_port')
    .text('port_id server_id network_id fixed_ip? tag?')
    .bigint('position adopted made')
    .primaryKey('port_id')
    .execute();
}

async function createOtherTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_flavor')
    .text('id name rxtx_factor description? specs_json')
    .bigint('memory_mib vcpus disk_gib ephemeral_gib swap_mib is_public is_disabled created_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_flavor_access')
    .text('flavor_id project_id')
    .primaryKey('flavor_id project_id')
    .execute();
  await createTable(db, 'compute_keypair')
    .text('id user_id name type public_key fingerprint')
    .bigint('number created_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_host')
    .text('id name type facts_json disabled_reason?')
    .bigint('version vcpus memory_mib disk_gib disabled forced_down seen_at_us created_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_allocation')
    .text('consumer_id provider_id resource_class project_id user_id')
    .bigint('amount')
    .primaryKey('consumer_id provider_id resource_class')
    .execute();
  await createTable(db, 'compute_group')
    .text('id project_id user_id name policy rules_json')
    .bigint('created_at_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_aggregate')
    .text('id name zone? metadata_json hosts_json')
    .bigint('number created_at_us updated_at_us?')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_action')
    .text('id server_id request_id action project_id user_id host? message? detail?')
    .bigint('started_at_us ended_at_us?')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_console')
    .text('id server_id kind')
    .bigint('until_us')
    .primaryKey('id')
    .execute();
  await createTable(db, 'compute_migration')
    .text('id server_id kind status source_host target_host old_flavor new_flavor project_id')
    .text('user_id')
    .bigint('number created_at_us updated_at_us')
    .primaryKey('id')
    .execute();
}

async function createIndexes(db: MigrationDb): Promise<void> {
  await createIndex(db, 'compute_server', 'project_id deleted_at_us created_at_us');
  await createIndex(db, 'compute_server', 'host');
  await createIndex(db, 'compute_server', 'group_id');
  await createIndex(db, 'compute_disk', 'server_id');
  await createIndex(db, 'compute_disk', 'volume_id');
  await createIndex(db, 'compute_port', 'server_id');
  await createIndex(db, 'compute_flavor', 'name', { unique: true });
  await createIndex(db, 'compute_keypair', 'user_id name', { unique: true });
  await createIndex(db, 'compute_host', 'name', { unique: true });
  await createIndex(db, 'compute_allocation', 'provider_id');
  await createIndex(db, 'compute_action', 'server_id');
  await createIndex(db, 'compute_migration', 'server_id');
}
