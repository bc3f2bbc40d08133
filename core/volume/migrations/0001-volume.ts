/** Volume types, groups, volumes, snapshots, attachments, backups, transfers and user messages. */
import { createTable, type MigrationDb } from '#core/state';

export async function createVolumeTables(db: MigrationDb): Promise<void> {
  await createTypes(db);
  await createGroups(db);
  await createVolumes(db);
  await createOtherTables(db);
}

async function createTypes(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume_qos')
    .text('id name consumer specs_json')
    .bigint('created_at_us')
    .primaryKey('id')
    .unique('name', { suffix: 'name' })
    .execute();
  await createTable(db, 'volume_type')
    .text('id name description? specs_json qos_id? encryption_json?')
    .bigint('is_public created_at_us updated_at_us')
    .primaryKey('id')
    .unique('name', { suffix: 'name' })
    .foreignKey('qos_id', 'volume_qos')
    .execute();
  await createTable(db, 'volume_type_access')
    .text('type_id project_id')
    .primaryKey('type_id project_id')
    .foreignKey('type_id', 'volume_type', { onDelete: 'cascade' })
    .execute();
  await createTable(db, 'volume_default_type')
    .text('project_id type_id')
    .primaryKey('project_id')
    .foreignKey('type_id', 'volume_type')
    .execute();
}

async function createGroups(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume_group_type')
    .text('id name description? specs_json')
    .bigint('is_public')
    .primaryKey('id')
    .unique('name', { suffix: 'name' })
    .execute();
  await createTable(db, 'volume_group')
    .text('id project_id user_id name? description? group_type_id type_ids_json zone')
    .text('group_snapshot_id? source_group_id? operation_id? operation_kind? failure?')
    .bigint('made created_at_us')
    .primaryKey('id')
    .foreignKey('group_type_id', 'volume_group_type', { suffix: 'type_fk' })
    .index('project_id')
    .execute();
  await createTable(db, 'volume_group_snapshot')
    .text('id project_id user_id name? description? group_type_id group_id operation_id?')
    .text('operation_kind? failure?')
    .bigint('made created_at_us')
    .primaryKey('id')
    .foreignKey('group_id', 'volume_group')
    .index('project_id')
    .execute();
}

async function createVolumes(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume')
    .text('id project_id user_id name? description? metadata_json type_id zone image_metadata_json')
    .text('snapshot_id? source_volid? group_id? encryption_key_id? operation_id? operation_kind?')
    .text('failure?')
    .bigint('size_gib bootable multiattach readonly made created_at_us updated_at_us')
    .primaryKey('id')
    .foreignKey('type_id', 'volume_type', { suffix: 'type_fk' })
    .foreignKey('group_id', 'volume_group', { suffix: 'group_fk' })
    .index('project_id created_at_us')
    .index('group_id')
    .index('operation_id')
    .execute();
  await createTable(db, 'volume_snapshot')
    .text('id project_id user_id name? description? metadata_json volume_id group_snapshot_id?')
    .text('operation_id? operation_kind? failure?')
    .bigint('size_gib made created_at_us updated_at_us')
    .primaryKey('id')
    .foreignKey('volume_id', 'volume')
    .index('volume_id')
    .index('project_id created_at_us')
    .execute();
  await createTable(db, 'volume_attachment')
    .text('id volume_id project_id server_id? host? mountpoint? mode stage connector_json')
    .bigint('connected created_at_us attached_at_us?')
    .primaryKey('id')
    .foreignKey('volume_id', 'volume')
    .index('volume_id')
    .index('server_id')
    .execute();
  // A backup outlives its volume, so `volume_id` has no foreign key.
  await createTable(db, 'volume_backup')
    .text('id project_id user_id name? description? metadata_json volume_id container parent_id?')
    .text('snapshot_id? pin_id record_json? zone operation_id? operation_kind? failure?')
    .bigint('size_gib made data_at_us created_at_us updated_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .index('volume_id')
    .execute();
}

async function createOtherTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume_transfer')
    .text('id volume_id name? salt key_hash source_project_id')
    .bigint('no_snapshots created_at_us')
    .primaryKey('id')
    .foreignKey('volume_id', 'volume')
    .unique('volume_id', { suffix: 'one' })
    .execute();
  await createTable(db, 'volume_message')
    .text('id project_id event_id resource_type resource_id level text request_id')
    .bigint('created_at_us forget_at_us')
    .primaryKey('id')
    .index('project_id')
    .execute();
  await createTable(db, 'volume_disabled_service')
    .text('id reason?')
    .bigint('since_us')
    .primaryKey('id')
    .execute();
}
