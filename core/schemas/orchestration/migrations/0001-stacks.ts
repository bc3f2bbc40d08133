/** Stacks, their revisions, resources, events and snapshots, and software configurations. */
import { createTable, type MigrationDb } from '#core/state';

export async function createStackTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'stack')
    .text('id project_id user_id user_name name parent_id? parent_resource? action failure? cause?')
    .text('delegation tags_json secret operation_id?')
    .bigint('depth wanted settled rollback timeout_mins? created_at_us updated_at_us?')
    .bigint('deleted_at_us? begun_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .index('project_id name')
    .index('parent_id')
    .execute();
  await createTable(db, 'stack_revision')
    .text('stack_id action content')
    .bigint('number')
    .primaryKey('stack_id number')
    .execute();
  await createTable(db, 'stack_resource')
    .text('id stack_id name type stands_for physical_id? action status reason requires_json')
    .text('deletion_policy delegation state')
    .bigint('revision is_current created_at_us updated_at_us begun_at_us')
    .primaryKey('id')
    .index('stack_id name')
    .execute();
  await createTable(db, 'stack_event')
    .text('id stack_id resource_name physical_id? type action status reason')
    .bigint('number at_us')
    .primaryKey('id')
    .index('stack_id number')
    .execute();
  await createTable(db, 'stack_config')
    .text('id project_id name group_name content')
    .bigint('created_at_us')
    .primaryKey('id')
    .index('project_id created_at_us')
    .execute();
  await createTable(db, 'stack_snapshot')
    .text('id stack_id name? status reason content')
    .bigint('created_at_us')
    .primaryKey('id')
    .index('stack_id created_at_us')
    .execute();
}
